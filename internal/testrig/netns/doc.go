// Package netns runs a test again in Linux namespaces of its own, where the only
// network is loopback. A program that it starts there cannot reach another host,
// and ends with the test. Only tests import it.
//
// It needs unshare and ip. Users other than root also need user namespaces.
//
// Thread rule: any goroutine that may use the test.
package netns
