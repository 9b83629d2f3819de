// Package aeptest runs the server of the aep surface on a simulated loop, for the tests of
// the packages that it is made of.
//
// A [Rig] is one node. Its clock and its sockets belong to the test, so nothing sleeps and
// no port is opened. A test sends real requests and frames over a [Wire], and then looks
// at the answers, or at the part that it is about: the rig's Store, Hub, Queries and so on.
//
//	r := aeptest.NewRightsRig(t)
//	reader := r.JoinAs("wall", `{"type":"subscribe"}`)
//	r.AnswerToPost("blue", aeptest.Notice(1, 0))
//	reader.WantFrames("the event", aeptest.Notice(1, 0))
//
// Choose the rig by what the test needs:
//
//   - [NewRig]: no tokens, and events in memory.
//   - [NewRightsRig]: the same with grants in the fleets red and blue.
//   - [NewQueryRig], [NewRowRig]: lists and rows, which are made off the loop.
//   - [WithHistory], [WithPaging]: those grants, and a history in memory that can be held
//     or damaged. [WithEitherStore] runs a test with and without one.
//   - [WithFile]: a history.db, with checkpoints and restarts.
//   - [WithCluster]: three nodes on one log.
//
// The functions whose names begin with With run the test in a synctest bubble. There are
// then two clocks: the bubble's, for the history's goroutines, and the loop's.
// [Rig.Settle] advances both, [Rig.Pass] only the loop's, and [Rig.SettleNow] only the
// bubble's.
//
// When its test ends, a rig closes all connections, and fails the test unless their
// memory and their claims have been given back.
//
// This package imports aepserver and all below it. A test that uses it is therefore in an
// external package, such as store_test, and gets private names from an export_test.go. A
// helper belongs here only if the tests of several packages need it.
//
// Thread rule: only the test's goroutine uses a rig. Rigs share nothing, so tests may run
// in parallel.
package aeptest
