// Package monitor gathers what the admin listener shows: the snapshot for
// metrics, the last hour, the tables and the actions of the operator's page.
//
// It reads the engine itself, and each surface through its report.Source. Short
// questions to the loops go through [Ask] and [Gather], which the relay's shutdown
// uses too. Those about all connections are a [serve.Survey], which takes as many
// turns as it needs.
//
// The table of consumers probes only some sockets' send queues in each look.
// Reading all of them costs 2.7 % of a core with 19,000 consumers, against a
// budget of 1 %.
//
// Thread rule: any goroutine but a loop may use a Monitor.
package monitor
