package server

import (
	"bytes"
	"io"
	"net"
	"syscall"
	"time"
)

const (
	// maxUnderWay bounds the pieces that wait out a delay. The far link holds 1,500 packets.
	maxUnderWay = 4096
	// maxPiece is the most that one read takes.
	maxPiece = 64 << 10
)

// carry copies pieces until from ends, and then closes to. schedule says when a piece of n bytes
// that was just read arrives, or that it is lost.
func carry(to io.WriteCloser, from io.Reader, schedule func(n int) (due time.Time, lost bool)) {
	type piece struct {
		due  time.Time
		data []byte
	}
	underWay := make(chan piece, maxUnderWay)
	defer close(underWay)
	go func() {
		defer to.Close()
		for p := range underWay {
			sleepUntil(p.due)
			_, _ = to.Write(p.data) // the reader of that side notices an error
		}
	}()
	buffer := make([]byte, maxPiece)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if due, lost := schedule(n); !lost {
			underWay <- piece{due, bytes.Clone(buffer[:n])}
		}
	}
}

// sleepUntil avoids time.Sleep, which can add a millisecond: all of a near NATS's one-way delay.
func sleepUntil(due time.Time) {
	for wait := time.Until(due); wait > 0; wait = time.Until(due) {
		pause := syscall.NsecToTimespec(int64(wait))
		_ = syscall.Nanosleep(&pause, nil) // a signal ends it early
	}
}

// startProxy returns a listener whose connections reach addr with that round trip. Each ends
// when either side closes it. A proxy suits a data centre, where TCP's window is no limit.
func startProxy(addr string, roundTrip time.Duration) (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	oneWay := func(int) (time.Time, bool) { return time.Now().Add(roundTrip / 2), false }
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.DialTimeout("tcp", addr, stopTimeout)
			if err != nil {
				_ = near.Close()
				continue
			}
			go carry(far, near, oneWay)
			go carry(near, far, oneWay)
		}
	}()
	return listener, nil
}
