// Package firehose plugs the atproto firehose into the relay: its settings, the
// wiring of its producer, store and upstream hosts, and what it reports. The
// protocol is in firehoseserver, the store in firehosestore, the following of
// hosts in upstream, the client in firehoseclient and the commands in firehosecmd.
//
// Thread rule: that of package surface.
package firehose
