// Package doctor checks a running relay from outside and suggests fixes. It
// checks reachability, AEP 0.1 support, what each surface exposes without a
// token, whether streams and WebSockets pass the proxy, spare capacity, lost
// events, and what slows the relay now.
//
// It changes nothing on the relay, except for the test event that
// [Options.Publish] allows. Checks send the token only to the relay. Findings
// escape all external text and never contain the token.
//
// [ReadLastHour] runs no checks. It reads what the operator's page shows, and is
// the only function that sends the token to the admin listener.
//
// Thread rule: [Run] runs one check after the other and starts goroutines of
// its own, which have ended when it returns. Options.Each is called by Run's
// goroutine.
//
// Invariants:
//
//   - DOCTOR-1: every check ends within Options.Timeout, or, for a heartbeat,
//     within its interval plus heartbeatSlack.
//   - DOCTOR-2: a response is bounded by maxBody or maxHourBody, and a stream by
//     its decoder's limit.
//   - DOCTOR-3: redirects are reported, never followed.
//   - DOCTOR-4: a surface is reported as closed only after a definite refusal.
//     After a timeout or a proxy's error the check is skipped.
//
// Specification: the AEP 0.1 relay contract, sections 2, 3, 11 and 12; RFC 9110
// for dates; WHATWG Fetch for preflights.
package doctor
