// Package loopproxy is the PROXY protocol as a netloop.Layer: it reads the header
// with which a TCP balancer begins a connection, and gives the layers above the
// client's address as that of the peer.
//
// The header is required, and only trusted addresses may connect. It is never
// detected, because any client could then choose its address. The handler above
// is made after the header, so that its limits count the client. A header that
// names no client, as in a health check, leaves the balancer's address.
//
// Thread rule: a Layer's methods may be called by any goroutine, except Accept.
package loopproxy
