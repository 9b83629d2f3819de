// Package sealed makes and publishes events that carry their own SHA-256, so that
// a test can detect any change to them.
//
// [Seal] writes such an event and [Unseal] checks it. A [Publisher] posts them in
// batches, and remembers how many the relay has acknowledged.
//
// It never imports a package of the relay, and never imports testing: it returns
// errors, and tests judge them.
//
// Thread rule: a Publisher is used by one goroutine at a time, except for Acked.
package sealed
