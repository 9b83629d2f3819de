// Package limit enforces connection and event limits per client address, and
// finds that address behind a proxy.
//
// It does no I/O. Its main types are:
//
//   - [Addresses] counts what each address holds, against a cap.
//   - [Buckets] is a token bucket for each key.
//   - [Rate] is Buckets for addresses, all with one rate and burst.
//   - [Quota] is a Rate of requests per second, minute or hour.
//   - [Named] is Buckets for grants and fleets, whose rates can change.
//   - [Turns] admits a message under several of those, and lets no sender starve.
//   - [Proxies] finds the client's address in X-Forwarded-For, trusting only
//     configured proxies.
//   - [Log] limits the log lines that all clients together can cause.
//
// IPv4 addresses, including IPv4-mapped ones, are counted individually. IPv6
// addresses are counted by /64, since a host can use any address in it. Peers
// without an address (the zero netip.Addr, as on a Unix socket) are never
// limited: they are indistinguishable, and a shared bucket would let one starve
// the others.
//
// Invariants:
//
//   - LIMIT-1: an address has an entry in Addresses exactly while its count is
//     above 0, so entries <= the sum of all counts.
//   - LIMIT-2: no count in Addresses exceeds the cap.
//   - LIMIT-3: entries of a Buckets or Rate <= 65,536. Refilled buckets are
//     evicted first, which changes nothing, then the least recently used.
//   - LIMIT-4: in any span t an address is granted at most max(burst, n) + t *
//     rate events by Allow, n being its largest batch. Turns and urgent messages
//     may borrow beyond that, but all that passes is paid for at the rate.
//   - LIMIT-5: the client's address comes from a header only if the peer that
//     sent it, and every address to the right of it, is trusted.
//   - LIMIT-6: a Turns has at most 4,096 tickets of each kind in each of its rooms.
//
// A limit that is off is a nil pointer: its methods allow everything.
//
// Thread rule: any goroutine. A lock is held for a few look-ups in tables, never
// across anything that may block, so loops may call all of it. The lock of a room
// of Turns comes before that of a Buckets.
//
// X-Forwarded-For has no standard. The caveats that RFC 7239 section 7.4 lists
// for its successor apply here too.
package limit
