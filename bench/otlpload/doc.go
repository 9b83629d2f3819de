// Package otlpload measures how fast a relay takes OpenTelemetry spans, and how
// promptly its loops answer meanwhile.
//
// It writes both encodings by hand, so that it shares no code with the decoder that
// it measures. A run fails unless the relay's counters account for every span.
//
// Thread rule: a round starts its own goroutines, and ends them before it returns.
package otlpload
