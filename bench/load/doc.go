// Package load runs thousands of consumers on one thread and measures how an
// event server serves them.
//
// A Client keeps up to about 19,000 WebSocket or SSE consumers and one
// publisher connection on one epoll (epoll(7)). It publishes events by a
// schedule or by a window of events in flight, recognises every event that a
// consumer receives by its number, and accounts for loss, repetition, disorder
// and events that a consumer did not ask for. It knows no protocol above HTTP,
// WebSocket and SSE, and not who the server is: requests, subscriptions and
// events are bytes given by the caller.
//
// Each event contains the marker "id":"bench-NNNNNNNNNN" once, with its
// ten-digit number. The marker's offset is learned once per class of consumers.
// After that, deliveries cost one read(2) per readable socket, about 10 ns per
// frame and no allocation.
//
// With Options.TLS, every connection keeps a tls.Conn, which the same thread
// drives. A delivery then also costs its decryption, which for the usual cipher
// suite bypasses the tls.Conn and its buffers.
//
// The load is open-loop: latency counts from an event's scheduled time, so a
// server cannot hide its delay by stalling the publisher.
//
// A Crowd is a Client whose connections may each publish. Events of different
// publishers have no common order, so it checks the order per publisher. Several
// processes can play one Script, each with its share of the connections. Its
// consumers may offer compression: each then either inflates and checks the
// compressed messages, or only counts them.
//
// The package also provides Ingest (closed-loop HTTP requests), Prober
// (sequential requests, each on a new connection), Hang (TLS handshakes that
// never end) and gauges (CPUTime, RSSBytes, ActivityOf, ReadTicks).
//
// It never starts a goroutine, except a Prober's and a coroutine for each TLS
// handshake; it never decodes JSON; it never talks to anything but Options.Addr,
// over IPv4.
//
// Thread rule: a Client or Crowd belongs to one goroutine at a time. Connect,
// Reconnect, Run, Herd and Play lock it to its thread while they run, and call OnMeasure, Select,
// Owners and Encode on it. The parts of an Outcome are the caller's. A
// Histogram belongs to one goroutine at a time. A Prober's Stop, CPUTime and
// RSSBytes may be called by any goroutine.
//
// Invariants:
//
//   - LOAD-1: per consumer, 0 <= next <= expected: the next event it must receive
//     is the next-th of its class's list.
//   - LOAD-2: an event's missing count is the number of open, reading consumers
//     that still expect it. A published event is in flight while that count is
//     positive.
//   - LOAD-3: deliveries + lost = expected, for the published events of a run.
//   - LOAD-4: a socket that was not drained is queued to be read again, because
//     epoll is edge-triggered.
//   - LOAD-5: at most maxUnsent bytes and one batch are encoded and not yet
//     sent, for each publisher.
//   - LOAD-6: a handshake's coroutine ends within the call that began it. The
//     runtime aborts if one is resumed after its thread was unlocked.
//
// Specifications: RFC 6455 (framing, control frames), RFC 9112 (status line,
// chunked transfer coding), RFC 8446 (TLS records), RFC 7692 (compression), the
// HTML standard's server-sent events.
package load
