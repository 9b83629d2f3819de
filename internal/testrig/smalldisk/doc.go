// Package smalldisk gives tests a file system that they can really fill. That
// takes Linux and the right to mount; elsewhere such a test is skipped, and tests
// that limit a file's size cover a similar fault.
//
// It imports nothing of ours, so the stores' own tests can use it.
package smalldisk
