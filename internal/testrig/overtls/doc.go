// Package overtls is the switch that runs the test suites over TLS. With
// SLUICE_TEST_TLS=1, which "make test-tls" sets, the harnesses give each relay a
// certificate, and the clients of package relaytest connect to its TLS listener.
// No proxy or tunnel stands in between.
//
// A harness adds Settings to a relay's own, and gives its tests the address from
// Addr. One that builds a netloop.Server itself calls Listen and ServerAddr.
// Without the switch, these change nothing.
//
// Still plain under the switch: TestRunAnnouncesItselfAndEndsRegularly, which
// is skipped because it is about the plain listener's defaults; the relays of
// fixture.Launch, whose tests are about the start; admin listeners; and
// connections to upstream hosts.
//
// Thread rule: any goroutine that may use its testing.TB.
package overtls
