// Package otlptest checks what a relay makes of the OpenTelemetry exports of
// real programs. Only tests import it.
//
// A Proxy stands between an exporter and the relay. It records the exports, so
// that a test knows what crossed the network, and it makes them arrive more than
// once. A Relay reads the board's rows and the events as any client does.
// A Framework is an agent that exports.
//
// It shares no code with the relay's decoders.
//
// Thread rule: any goroutine that may use its testing.TB.
package otlptest
