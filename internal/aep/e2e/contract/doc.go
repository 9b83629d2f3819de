// Package contract tests a relay against the AEP contract in docs/protocols: in
// memory, with a history, and in a cluster. The tests with "Cluster" in their
// names need NATS; see "make test-cluster".
//
// Each test starts a whole relay with internal/testrig/fixture and reaches it over
// TCP. A test cites the rules that it covers, which "make rules" lists.
package contract
