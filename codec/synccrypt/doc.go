// Package synccrypt implements the cryptography and formats of a sync device:
// identities derived from credentials, clocks, canonical JSON, payloads,
// envelopes, blob chunks and manifests. It does no I/O and stores nothing.
//
// Rule numbers (D1 to D52) refer to the device contract. The package also
// follows RFC 5869 (HKDF), SLIP-21, BIP39 (English list), RFC 8785 for member
// order and string escapes, and RFC 4648 section 5 without padding.
//
// Where the contract is silent, this package decides:
//
//   - Canonical JSON keeps the spelling of numbers, so that 64-bit integers
//     lose no digits: 1 and 1.0 are two texts.
//   - A phrase's streamKey is expanded with the salt of D2.
//   - An envelope's streamId that is null counts as absent. Unknown members are
//     ignored; no name may occur twice. Its version is any spelling of 1.
//   - A manifest's sha256 is 43 base64url characters, like a chunk hash.
//     Unknown manifest members are ignored. An empty blob has no chunks, or one
//     empty chunk.
//   - A table is 1 to 64 characters of [A-Za-z0-9_.-]; a row id is 1 to 256
//     bytes of UTF-8 without control characters.
//
// Thread rule: an Identity may be used by any goroutine, by many at once.
// Everything else is a pure function or a value.
//
// Invariants:
//
//   - SYNCCRYPT-1: derivations never change (D4). testdata/locked.json guards
//     them.
//   - SYNCCRYPT-2: no error and no printed form holds a credential, a key, a
//     token or a row.
//   - SYNCCRYPT-3: input is never modified, and is retained only where
//     documented.
//   - SYNCCRYPT-4: a failed call appends nothing to dst.
//   - SYNCCRYPT-5: canonicalization is idempotent.
//   - SYNCCRYPT-6: Open accepts every envelope that Seal writes, and none
//     exceeds MaxEnvelopeBytes.
//   - SYNCCRYPT-7: the byte order of event ids is the order of their clocks
//     (D12).
package synccrypt
