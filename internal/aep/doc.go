// Package aep plugs the AEP relay, the main surface, into the relay: its settings,
// the opening of its history in SQLite or in a cluster, and what it reports.
//
// The protocol is in aepserver, the durable log in history, and the web page in board. The
// clients are under aepclient, and their commands are in aepcmd.
//
// This surface is privileged in two ways. The relay's workers fan out its log
// and buffers, so the relay owns those and their settings. And it answers the
// paths that no surface claims.
//
// Thread rule: that of package surface.
package aep
