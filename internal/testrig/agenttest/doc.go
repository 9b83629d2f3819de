// Package agenttest runs real coding agents against the real program. Only tests
// import it, and they skip outside "make test-agents", which installs the agents.
//
// Run starts the test binary again in new network, process and mount
// namespaces, and gives the test a World there: a scratch home, a relay and a
// scripted model (package scriptmodel). So:
//
//   - An agent reaches nothing but loopback. The test fails if it finds another
//     interface.
//   - The default ports are free, and tests can run side by side.
//   - The machine's managed settings, such as /etc/claude-code, look empty.
//   - No process survives the test, not even a daemon.
//
// An agent gets none of the caller's variables, and no relay token. Its command
// always starts the installed version, never another copy on the machine.
//
// Methods whose names start with Await poll for poll.Patience, and then end the
// test. A failed test logs the screens, the events and the adapter's log.
//
// It needs Linux, unshare, mount, ip, tmux and git. Users other than root also need
// permission to create user namespaces.
//
// Thread rule: only the test's goroutine.
package agenttest
