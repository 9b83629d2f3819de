// Package nodetest runs public npm clients for interoperability tests. Only
// tests import it.
//
// It owns:
//
//   - Need and HasNode: the check for the version of Node that the project requires.
//   - Packages: packages at the versions of the repository's package.json files,
//     installed once by npm in the directory that SLUICE_CLIENTS names. Tests are
//     skipped, with the reason, where they cannot be had; a registry that answers
//     and has no such version is a failure.
//   - Script: a program for Node that uses them, in its own process, and what
//     it writes as lines of JSON.
//   - OpenPage: a page in headless Chromium, which reaches loopback only.
//     OpenBrowser starts one for a script that uses BrowserDriver.
//   - Proxy: sits between a client and a relay, records requests and drops
//     connections, even in mid-frame.
//
// Thread rule: a Script belongs to its test; a Proxy and Packages may be used by
// any goroutine. What a test has started ends with it.
package nodetest
