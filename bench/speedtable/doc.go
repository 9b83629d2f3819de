// Package speedtable measures the README's table of speeds.
//
// It chooses the rows, their sizes and their bounds. The loads are those of the packages
// fleetload and usersload, so it never touches a server or a socket itself.
//
// Thread rule: a benchmark serves one call of runner.Run, and belongs to its goroutine.
//
// Invariants:
//
//   - SPEEDTABLE-1: in every row, the relay has the settings that its own "sluice init" writes.
//     A load adds only its grants, and turns the history off in the form in which nobody stores.
package speedtable
