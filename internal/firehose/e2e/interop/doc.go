// Package interop runs the public clients of the repository event
// stream against the relay: the npm packages @skyware/firehose, @atproto/sync
// with signatures verified, and @ipld/dag-cbor and @atproto/xrpc-server as
// decoders that share nothing with ours. It has tests only and is imported by
// nothing.
//
// It covers section 11 of the contract. Every message vector arrives complete
// and in order. A client resumes from its cursor after a disconnect, a cut in
// mid-frame or a relay shutdown, which sends no close frame so that clients
// reconnect (F48, case 42). Responses to cursors reach the application (F3,
// F22, F23). Every frame is canonical DAG-CBOR (F10).
//
// "make test-clients" sets SLUICE_CLIENTS to a directory in
// which npm installs the packages once, at versions that are pinned here; the
// packages that they need are pinned by a date. Without the variable, without
// Node or npm, or without a registry that answers, the tests are skipped. A
// registry that answers and has no such version is a failure.
//
// Each client is a script in testdata that runs in its own process and prints
// JSON lines. A test proxy cuts connections and records the clients' queries.
//
// Thread rule: tests only. Relays run in the test's process; each test ends the
// processes and connections that it started.
package interop
