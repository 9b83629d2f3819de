// Package historytest has what tests of the history share: Memory, a log with
// faults, and Run, the suite that every history.Log must pass.
package historytest
