// Package adaptercmd holds "sluice adapter". It owns the flags, help and output of
// the adapter and its subcommands; packages adapter and install do the work.
// [Offer] is the part of "sluice up" that installs the adapter.
//
// Thread rule: a command runs in the caller's goroutine.
package adaptercmd
