// Package sync plugs the encrypted sync relay into the relay: its settings, the
// opening of its store, and what it reports. The protocol is in syncserver, the
// store in syncstore, the client in device and the commands in synccmd.
//
// Thread rule: that of package surface.
package sync
