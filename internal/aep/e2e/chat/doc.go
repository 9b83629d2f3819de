// Package chat tests the product of docs/chat.md in Chromium: the files of
// docs/examples/chat, with two workers that take turns, and a relay process.
// Those workers use Hono; the files named next* test the example in Next.js.
// The files named package* test the client's entry points without a browser.
//
// It has only tests. Those that run scripts need Node, and skip outside
// "make test-clients". With SLUICE_SLOW=1, the test in Chromium waits as long
// for a dead worker and for a deploy as the example does, and the app of
// Next.js is run as well as built. Everything listens on loopback.
//
// Thread rule: the test's goroutine owns the relay and the script.
package chat
