// Package interop runs third-party clients against the aepws surface: the
// npm package ws, and a browser. It has tests only.
//
// It covers section 10 of the contract. A client that uses the subprotocol and
// sends JSON text can open an aepws session, subscribe, emit and acknowledge.
// After a disconnect, a cut in mid-frame or a relay shutdown, it resumes from
// its last cursor and gets every event once (B51, B52). Resent events are not
// stored twice (B56). It sees a refused handshake as a failure (B3, B7, B8).
//
// Both run testdata/client.mjs, which prints what it sees as JSON lines.
// internal/testrig/nodetest installs the package, and the browser is chromium in PATH.
// The tests are skipped outside "make test-clients" or if their client is
// missing.
//
// Thread rule: tests only. Relays run in the test's process; each test ends the
// processes and connections that it started.
package interop
