// Package access checks that fleets, grants and owners hold on every route of the
// aep surface. It has only tests.
//
// TestClientsGetExactlyWhatTheirGrantsAllow starts relays with random fleets and
// grants, and lets random clients join, publish, command, watch and query. The fleets
// use the same session names, event ids and positions, and their buffers are
// small. A model of docs/protocols/access.md and trust.md, which shares no code with the relay,
// predicts what each client receives. Anything missing or unexpected fails the
// test. The flag -access.seed repeats a run, and -access.relays makes it longer.
//
// "make test-mutations" removes the relay's access checks one at a time and
// expects that test to fail each time. Add new checks to internal/test/mutations.
package access
