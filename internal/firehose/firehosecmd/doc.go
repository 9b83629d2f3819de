// Package firehosecmd holds "sluice firehose". It owns the flags, help and output of
// tail and publish; package firehoseclient speaks to the relay.
//
// Thread rule: a command runs in the caller's goroutine.
package firehosecmd
