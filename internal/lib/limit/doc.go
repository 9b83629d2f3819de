// Package limit enforces connection and event limits per client address, and
// finds that address behind a proxy.
//
// It has six small types and does no I/O:
//
//   - [Addresses] counts what each address holds, against a cap.
//   - [Buckets] is a token bucket for each key. Grants use it too.
//   - [Rate] is Buckets for addresses, all with one rate and burst.
//   - [Quota] is a Rate of requests per second, minute or hour.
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
//     rate events, n being its largest batch.
//   - LIMIT-5: the client's address comes from a header only if the peer that
//     sent it, and every address to the right of it, is trusted.
//
// A limit that is off is a nil pointer: its methods allow everything.
//
// Thread rule: any goroutine. A lock is held for one look-up in a table, never
// across anything that may block, so loops may call all of it.
//
// X-Forwarded-For has no standard. The caveats that RFC 7239 section 7.4 lists
// for its successor apply here too.
package limit
