// Package natsfaults gives real NATS servers a passing trouble under relays that are in use,
// and expects the cluster to work again without a restart. It also starts nodes while an issuer
// of tokens is down. It has tests only, and most are slow: see "make test-slow".
//
// Invariants of each trouble:
//
//   - NATSFAULTS-1: afterwards each node stores, delivers and passes commands (R4736, R4738).
//   - NATSFAULTS-2: an agent and a subscriber keep their connections throughout.
//   - NATSFAULTS-3: each acknowledged event is in the history, and no event is there twice (R4401).
//
// Thread rule: each test waits for the goroutines that it starts.
package natsfaults
