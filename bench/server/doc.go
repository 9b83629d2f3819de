// Package server starts what the benchmarks measure: the relay, its peers, the floors, and the
// programs that they need. It is the only launcher of the suite.
//
// A [Spec] describes a server, and [Start] runs it in a process of its own. It gets free ports, a
// temporary directory and, on request, a certificate. A [Distance] slows its disk or its network:
// strace delays its syncs, a proxy lies before its NATS, and a [Link] carries its clients' packets.
// A link exists only in the private network namespace that [Isolate] makes.
//
// It never decides what is measured, and knows no protocol above WebSocket.
//
// Thread rule: a Server is started, restarted and stopped by one goroutine. Any goroutine may
// read its gauges meanwhile.
package server
