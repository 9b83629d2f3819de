// Package chat tests the product of docs/chat.md in Chromium: the files of
// docs/examples/chat, with two servers that take turns, and a relay process.
//
// It has only tests. The one in Chromium needs Node 22, and skips outside
// "make test-clients". Everything listens on loopback.
//
// Thread rule: the test's goroutine owns the relay and the script.
package chat
