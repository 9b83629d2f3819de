// Package hub holds the rivals that represent typical Go event hubs: goroutines
// per connection over net/http, with three WebSocket libraries.
//
// It owns the consumer lists and each rival's fan-out. Events come from package
// intake. The libraries own their connections.
//
// Thread rule: the hubs' methods may be called by any goroutine.
//
// Invariants:
//
//   - HUB-1: a consumer that was answered (101, or the subscribe reply in the
//     protocol of centrifuge) gets every event published later.
//   - HUB-2: a consumer gets the events of one publisher in order, each as it
//     was published, or is disconnected; none is dropped.
//   - HUB-3: a slow consumer's queue is bounded where the library allows it.
//     gobwas blocks the hub at queueFrames, centrifuge disconnects at
//     maxQueueBytes, and gws has no bound.
//
// Specification: RFC 6455; the bench protocol in the module's README.md.
package hub
