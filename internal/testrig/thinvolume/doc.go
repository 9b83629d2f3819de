// Package thinvolume gives a test a real ext4 file system whose disk can fail writes and
// lose power. Only tests import it.
//
// The disk is a sparse file on a tmpfs. While that is full, writes to new blocks fail below
// the file system, as they do on a thinly provisioned volume. The test runs again in a mount
// namespace of its own, so no mount outlasts it. It needs Linux, root, loop devices and
// SLUICE_SLOW=1.
//
// Thread rule: only the test's goroutine.
package thinvolume
