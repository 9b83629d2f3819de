// Package aepwscmd holds "sluice aepws" and its other name, "sluice agent". It owns
// their flags, help and output; package aepwsclient speaks to the relay.
//
// Thread rule: a command runs in the caller's goroutine.
package aepwscmd
