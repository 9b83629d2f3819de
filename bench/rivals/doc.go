// Command benchrivals serves one of the floors that the benchmarks measure beside
// the relay, over the bench protocol.
//
// It owns the table of floors, the listener and the process: package floor has
// the loops of write(2), and package intake reads the publishers. It is a module
// of its own, and imports nothing of the relay.
//
//	benchrivals list
//	benchrivals NAME -addr 127.0.0.1:PORT [-loops 2]
//
// It ends on SIGTERM or SIGINT. Exit codes: 0 after a signal, 1 for a failure,
// 2 for wrong arguments.
//
// README.md describes each floor and the bytes of the protocol.
package main
