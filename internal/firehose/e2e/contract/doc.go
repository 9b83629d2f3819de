// Package contract tests a relay against the firehose contract in
// docs/protocols.
//
// Each test starts a whole relay with internal/testrig/fixture and reaches it over
// TCP. A test cites the rules that it covers, which "make rules" lists.
package contract
