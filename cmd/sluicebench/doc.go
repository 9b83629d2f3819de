// Command sluicebench benchmarks the relay against its peers, and serves a
// WebSocket echo for external conformance suites.
//
// Each benchmark is an entry in the table in main.go. An entry turns its flags into a
// runner.Benchmark, and entry.go runs that and writes its files. The other commands are:
//
//	sluicebench list          list the scenarios of "run"
//	sluicebench report        render a file of results again
//	sluicebench compare       show what changed between two runs
//	sluicebench profile       record profiles of the relay under load
//	sluicebench profile-diff  show what changed between two runs of that
//	sluicebench echo          serve WebSocket echo through the relay's own code
//
// It owns its command line, the signals and the exit code, and nothing else:
// what the commands do is done by the packages below internal and bench.
//
// Exit codes: 0 after an orderly end, 1 when a command failed or connections
// did not close in time, 2 when the command line is wrong. An error is one line
// on stderr.
//
// Signals: SIGTERM or SIGINT ends the command gracefully; a second one ends the
// process at once.
//
// Thread rule: main's goroutine only.
package main
