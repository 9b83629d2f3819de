package floor

import (
	"log"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ringWriter submits up to ringEntries SENDs per io_uring_enter(2). With
// MSG_DONTWAIT a full socket returns at once, and the rest goes to the backlog
// as with write(2).
type ringWriter struct {
	thread *thread
	ring   *ring
	sent   [ringEntries]*consumer // in flight, by user data
}

func (w *ringWriter) all(group []*consumer, frames []byte) {
	count := 0
	for _, c := range group {
		if c.size > 0 {
			w.thread.owe(c, frames)
			continue
		}
		w.sent[count] = c
		w.ring.prepare(submission{
			opcode:   opSend,
			fd:       int32(c.fd),
			address:  uint64(uintptr(unsafe.Pointer(unsafe.SliceData(frames)))),
			length:   uint32(len(frames)),
			msgFlags: unix.MSG_NOSIGNAL | unix.MSG_DONTWAIT,
			userData: uint64(count),
		})
		count++
		if count == ringEntries {
			w.flush(count, frames)
			count = 0
		}
	}
	if count > 0 {
		w.flush(count, frames)
	}
}

// flush sends to w.sent[:count] and handles the results. The pointer to frames
// stays valid: it is kept alive, and Go's heap does not move.
func (w *ringWriter) flush(count int, frames []byte) {
	err := w.ring.flush(func(userData uint64, result int32) {
		n := int(result)
		if n == len(frames) {
			return
		}
		var errno syscall.Errno
		if n < 0 {
			n, errno = 0, syscall.Errno(-result)
		}
		w.thread.short(w.sent[userData], frames, n, errno)
	})
	runtime.KeepAlive(frames)
	if err != nil {
		// This should not happen once the ring has worked. We cannot tell what was
		// sent, so no connection can safely continue.
		log.Printf("floor: %v", err)
		for _, c := range w.sent[:count] {
			w.thread.breakOff(c)
		}
	}
}
