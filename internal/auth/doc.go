// Package auth decides who may use the relay: by shared tokens or, if there are
// none, by a guard against foreign web pages.
//
// It owns three decisions:
//
//   - [Auth]: does a request carry one of the valid tokens (R40 to R43)?
//   - [Guard]: may a request with this Origin and this Host be served by a
//     relay without a token (R38)?
//   - [Loopback]: does a host name or address mean this machine?
//
// It also owns the token file's format ([ReadTokenFile]). Several tokens can be
// valid at once and can be replaced at run time. To rotate a token, add the new
// one, move the clients, then remove the old one. A connection keeps its
// [Credential], so that it can be closed when its token is revoked.
// Authentication cannot be turned off at run time.
//
// It never reads a request, writes a response or logs, and it keeps only
// digests of tokens (R15). Each surface formats its own refusals; the errors
// here name the setting that would admit the request, or the invalid line of a
// file.
//
// Thread rule: [Auth.Set] replaces the tokens atomically; everything else is
// immutable. Any goroutine may call any function, but loops must not call those
// that read files. [Auth.Check] and [Guard.Check] normally do not allocate (an
// IPv6 literal other than [::1] costs one small allocation).
//
// Specification: the AEP 0.1 relay contract, rules R15, R38, R40, R42 and
// R43; RFC 6454 section 6 (serialised origins), RFC 6761 section 6.3
// (localhost names), RFC 6750 section 2 (bearer tokens), RFC 9110 section 7.2
// (Host).
package auth
