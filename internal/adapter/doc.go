// Package adapter is the process between coding agents and a relay. It receives
// the tools' hooks on loopback, publishes them as events, and holds a hook that
// asks a question until an answer arrives (AEP-0002 section 7, AEP-0004).
//
// A hook passes through package hooks (payload to events), package redact
// (capture level and secrets) and package outbox (local log and relay socket).
// A tool's OpenTelemetry export passes through package otlp, and only its usage
// and its failed requests go on to package hooks.
//
// # Concurrency
//
// Each tool has one worker goroutine, which owns its mapping state and its open
// questions. Hooks, commands and timeouts reach it through one bounded queue, so
// events keep the order of their hooks and every question ends exactly once. A
// hook that cannot be a question gets its reply before it is parsed, unless a
// cancel, a pause or an instruction waits for its session.
//
// Four times a second the worker also looks at what no hook reports: Claude
// Code's status file, the transcripts, the user's [Presence], and whether the tools still run.
//
// # One home on several machines
//
// A lock may not reach another machine, and an address on loopback never does. So the
// record says where it is valid, and is touched while its adapter runs. An adapter keeps
// what only it may write in its [RunDir] (place.go), and sends the logs that others have
// abandoned (adopt.go). On a local file system, the lock alone says whether an adapter runs.
//
// # Other local users
//
// Every request needs a key. The hook key permits only hooks, and is in the
// settings of a tool that posts them itself, as earlier installations made Claude
// Code do. The instance key is new at each start, stays in the state directory,
// and also permits status and stop. [Find] trusts the recorded address only
// while the directory is locked, so the hook command does not talk to a program
// that took the port of a dead adapter. A tool that posts its hooks itself cannot
// make that check, nor can one that exports telemetry. The telemetry key permits
// only exports. Each installation has a port of its own, so that one user's exports
// do not go to another's adapter.
package adapter
