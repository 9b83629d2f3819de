//go:build unix && !linux

package netloop

import (
	"net"

	"golang.org/x/sys/unix"
)

// writeSocket writes p, which must not be empty. A full buffer returns (0, nil).
// So does ENOBUFS, with which macOS reports a passing shortage of kernel buffers.
func writeSocket(fd int, p []byte) (int, error) {
	for {
		switch n, err := unix.Write(fd, p); err {
		case nil:
			return n, nil
		case unix.EINTR:
		case unix.EAGAIN, unix.ENOBUFS:
			return 0, nil
		default:
			return 0, err
		}
	}
}

// listenConfig leaves keep-alive to package net, which sets it for each socket.
func listenConfig() net.ListenConfig { return net.ListenConfig{} }

// acceptQueue returns zeros: the queue is unknown, so it never counts as long or
// full.
func acceptQueue(int) (length, limit int) { return 0, 0 }

func socketDrops(int) (drops uint32, known bool) { return 0, false }

// releaseSendBuffer reports false: setSendBuffer cannot be undone.
func releaseSendBuffer(int) bool { return false }

// sendMemory returns the memory of the send queue.
func sendMemory(fd int) int {
	n, _ := unackedBytes(fd)
	return n
}
