package limit

import "net/netip"

// key identifies a bucket of a Named, or a client: an IPv4-mapped address, or an IPv6 /64 prefix. They
// cannot collide, because only the prefix has a zero lower half.
type key [16]byte

// keyOf returns the key of a valid address. Its zone does not count.
func keyOf(addr netip.Addr) key {
	k := key(addr.As16())
	if addr.Is6() && !addr.Is4In6() {
		clear(k[8:])
	}
	return k
}
