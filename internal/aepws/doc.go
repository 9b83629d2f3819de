// Package aepws plugs the aep-0.1 WebSocket binding into the relay: its settings,
// the opening of its log, and what it reports. The protocol is in aepwsserver, the
// log in aepwsstore, the client in aepwsclient and the commands in aepwscmd.
//
// Thread rule: that of package surface.
package aepws
