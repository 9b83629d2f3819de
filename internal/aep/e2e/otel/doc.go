// Package otel sends a relay the spans of real programs, through the official
// OpenTelemetry exporters and with the settings of docs/opentelemetry.md. It has
// tests only; "make test-clients" runs them.
//
// The programs are the Vercel AI SDK and LangChain with a scripted model, and
// testdata/goagent. The last is a module of its own, because the Go exporter
// depends on gRPC.
//
// internal/adapter/e2e/agents does the same with the real coding agents.
//
// Thread rule: a relay and its exporter belong to their test.
package otel
