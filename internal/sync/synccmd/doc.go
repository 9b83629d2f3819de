// Package synccmd holds "sluice sync", which maintains the relay's database, and
// "sluice device", the sync client. It owns their flags, help and output;
// packages syncstore and device do the work. No message repeats a recovery phrase
// or a key (D5).
//
// Thread rule: a command runs in the caller's goroutine.
package synccmd
