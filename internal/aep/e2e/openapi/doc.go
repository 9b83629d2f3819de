// Package openapi checks the requests and responses of real relays against the
// document that they serve as /openapi.json. It has tests only.
//
// The validator is kin-openapi. The tests are stricter than the document, which
// lets responses gain members: here, a member or status that it does not describe
// is an error. So is a route that it lacks, and a response that no test provokes.
//
// One test compares the members of a session's row in the relay's encoder, the
// document, Go's clients and the board.
//
// Thread rule: a relay and its checker belong to their test.
package openapi
