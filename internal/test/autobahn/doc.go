// Package autobahn tests the relay's WebSocket code against RFC 6455. It
// follows the groups of the public Autobahn suite that apply to a server
// without extensions:
//
//	1 framing        2 pings and pongs    3 reserved bits    4 reserved opcodes
//	5 fragmentation  6 UTF-8              7 closing          9 limits
//	10 automatic fragmentation
//
// It has tests only. They run over real sockets against internal/testrig/echo, which is
// built from the same parts as the relay. The client shares no code with the
// server and rejects anything that a server must not send. The cases are our
// own and go beyond the suite: each is also sent byte by byte, and verdicts are
// strict. "make test-tls" runs them over TLS.
//
//   - AUTOBAHN-1: the server sends exactly the expected frames, in order.
//   - AUTOBAHN-2: a case that breaks no rule ends with a closing handshake by
//     the client, which the server answers with the same code.
//   - AUTOBAHN-3: a case that breaks a rule is answered with the code of that
//     rule as soon as the byte that breaks it has arrived, whatever else was
//     announced.
//   - AUTOBAHN-4: the server ends the TCP connection, within dropTime.
//
// If installed, the public suite itself and the npm package ws also run
// (judges_test.go). Both also cover permessage-deflate, the suite in its groups
// 12 and 13.
package autobahn
