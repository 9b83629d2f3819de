package loop

// Pauser is a Transport that can stop reading, so that TCP holds the peer back.
// Loop only.
type Pauser interface {
	// PauseReads stops or resumes reading. It is a request: one more OnData may
	// follow, and the transport may decline, so the caller must still bound what
	// it buffers. A connection that breaks while paused is read to its end.
	PauseReads(pause bool)
	// ReadsPaused reports whether the transport is not reading, because of
	// PauseReads or a half-close.
	ReadsPaused() bool
}

// BurstHandler is a Handler that learns when input arrives in several reads in a
// row, so that it can do some work once for all of them.
type BurstHandler interface {
	// OnBurst is called with true before the first OnData of such a row, and with
	// false after the last. The loop reads no other connection in between.
	OnBurst(begins bool)
}

// HalfCloseHandler is a Handler that can go on writing after the peer has
// finished sending.
type HalfCloseHandler interface {
	// OnInputEnd is called at most once, after the last OnData. If it returns
	// true, the connection stays open until the handler closes it or it breaks.
	OnInputEnd() (keepOpen bool)
}

// WindowHolder is a Handler whose large TCP window counts for a holder, such as a
// fleet, in a budget. A layer must pass it on with WindowHolderOf.
type WindowHolder interface {
	// WindowHolder returns the holder's name. It may be called from inside Write.
	WindowHolder() string
}

// WindowHolderOf returns the holder that h names, or "".
func WindowHolderOf(h Handler) string {
	if named, ok := h.(WindowHolder); ok {
		return named.WindowHolder()
	}
	return ""
}

// Socket is a Transport with every optional part. Handlers find those by type
// assertion, so a layer such as TLS takes and provides a Socket, and the compiler
// sees to it that none is lost.
type Socket interface {
	Transport
	Pauser
	// AcceptIsBehind reports whether many connections wait to be accepted. It also
	// works after the close.
	AcceptIsBehind() bool
}

// SocketFunc is an AcceptFunc for a Socket.
type SocketFunc func(l *Loop, t Socket) Handler

// LayerHandler is a Handler with every optional part, which a layer must pass on.
type LayerHandler interface {
	Handler
	BurstHandler
	HalfCloseHandler
}
