// Package roundrobin is the TCP proxy in front of the relays of "make cluster"
// and of the kill tests. It is not part of sluice.
//
// Thread rule: Serve runs two goroutines for each connection, until either side
// closes it.
package roundrobin
