// Package poll waits in tests for a condition that nothing signals. It imports
// only the standard library, so the tests of any package may use it.
//
// A wait ends as soon as its condition holds. Its limit only runs out when the
// test fails, so it is long enough for a busy machine.
//
// Thread rule: Until and NoError end the test, so only the test's goroutine
// calls them. Any goroutine may call Check and Within.
package poll
