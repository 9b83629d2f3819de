// Package memorylimit tests the program under a real limit on its memory. Each relay
// runs in a new cgroup of 256 MiB below the test's own. The tests skip where they
// cannot make one: that takes root, and in cgroup version 2 a group that hands its
// memory controller down. Those that load the relay run only with SLUICE_SLOW=1.
//
// Only version 2 charges socket buffers to the limit. To run the tests in a virtual
// machine that has it, copy the test binary and the program there, and name the
// program with -program.
//
// Specification: docs/protocols/memory.md.
package memorylimit
