// Package mutations disables conditions of the product one at a time, and expects a test
// to fail each time. It has only tests. Run them with "make test-mutations"; "make check" only
// checks that the tables still match the code.
//
// Add a new condition to the table of its subject:
//
//   - access_test.go: fleets, grants and owners. The model of internal/aep/e2e/access must
//     notice, or a test of package hub if only a deletion, a reload or a second node
//     reaches the check.
//   - approval_test.go: what binds an answer to its question, in rows, readers and askers.
//   - clients_test.go: the same in the public clients, for Go, JavaScript and Python.
//   - derived_test.go: what keeps the state that is derived from the log exact.
//   - sharing_test.go: the keys by which readers share the frames of large events.
package mutations
