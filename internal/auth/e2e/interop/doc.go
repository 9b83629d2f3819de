// Package interop checks the relay against a real OpenID provider, the npm
// package oidc-provider, on loopback. It has tests only.
//
// The relay is given only the provider's name and finds the keys by discovery.
// The tokens come from the provider's token endpoint. internal/testrig/nodetest
// installs the package. The tests are skipped outside "make test-clients", or
// without Node.
//
// Thread rule: tests only. Relays run in the test's process; each test ends the
// provider that it started.
package interop
