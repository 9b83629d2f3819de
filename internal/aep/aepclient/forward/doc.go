// Package forward posts a relay's events to a webhook, at least once.
//
// It is a sink of package follow, which owns the connection to the relay and
// the state file. The sink blocks until an event is settled, so the relay's
// log is the only queue. message.go words a notification and format.go packs it
// for a service. webhook.go makes one attempt, reply.go reads the answer, and
// forward.go paces and repeats the attempts. settle.go holds back questions that
// may soon be answered, without holding up other events, and waiting.go stores them.
// state.go gives each webhook and token its own state file, and inherit.go chooses
// where a new one starts.
//
// Thread rule: Run works in the caller's goroutine, and in one for the questions that
// wait. A mutex makes them take turns.
//
// Invariants:
//
//   - FORWARD-1: the state file passes an event only after the webhook accepted
//     it, or a file of undelivered events or of waiting questions has it. Except in
//     the json format, a question that only repeats an accepted one is skipped.
//     So is a mere handover, with Options.SkipHandovers.
//   - FORWARD-2: no error or log line holds the webhook's URL or token.
//   - FORWARD-3: the webhook shares no client and no header with the relay, and
//     its redirects are not followed.
//   - FORWARD-4: an event's text never becomes markup, a mention or a header.
//   - FORWARD-5: no format has the diff of a question's prompt.
package forward
