package ask

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	maxQueuedCommands = 64
	maxQueuedEvents   = 256
	// reservedEvents is room for the events of one command, and then of the question's end.
	reservedEvents = 16
)

// command is a command as it came, and the grant that sent it.
type command struct {
	text   []byte
	sender string
}

// link is a WebSocket to the relay that reconnects. Its methods belong to one goroutine.
type link struct {
	// Immutable after construction.
	events      chan []byte
	commands    chan command
	reconnected chan struct{} // the relay may have lost what it had confirmed
	progress    chan struct{} // settled has grown, or a part of a long event has arrived
	done        chan struct{} // closed once err is set
	cancel      context.CancelFunc

	// Owned by the caller.
	sent int64

	// Owned by the publisher until done is closed.
	err error

	// Atomic.
	settled   atomic.Int64 // how many events the relay has confirmed
	connected atomic.Bool  // at any time so far
}

func openLink(relay *client.Relay, host string, notice func(string)) *link {
	ctx, cancel := context.WithCancel(context.Background())
	l := &link{
		events: make(chan []byte, maxQueuedEvents), commands: make(chan command, maxQueuedCommands),
		reconnected: make(chan struct{}, 1), progress: make(chan struct{}, 1), done: make(chan struct{}), cancel: cancel,
	}
	var refusal error
	options := publish.Options{
		Strict: true, Notice: notice,
		Refused: func(r publish.Refusal) { refusal = fmt.Errorf("the relay refuses an event: %s", r.Reason) },
		Settled: func(line int64) {
			if refusal == nil {
				l.settled.Store(line)
				offer(l.progress, struct{}{})
			}
		},
		Socket: &publish.Socket{
			Agent: hooks.InquiryAgent, Instance: host, Accepts: hooks.InquiryCommands(),
			OnCommandFrom: func(text []byte, sender string) { offer(l.commands, command{bytes.Clone(text), sender}) },
			OnAdvance:     func() { offer(l.progress, struct{}{}) },
			OnConnect: func() {
				if l.connected.Swap(true) {
					offer(l.reconnected, struct{}{})
				}
			},
		},
	}
	r, w := io.Pipe()
	go l.feed(w)
	go func() {
		defer close(l.done)
		_, l.err = publish.Run(ctx, relay, r, options)
		if refusal != nil {
			l.err = refusal
		}
		_ = r.Close() // never fails
	}()
	return l
}

// offer sends v unless the channel is full.
func offer[T any](ch chan<- T, v T) {
	select {
	case ch <- v:
	default:
	}
}

// feed writes the events as lines, until a nil one or the end of the link.
func (l *link) feed(w io.WriteCloser) {
	defer func() { _ = w.Close() }() // never fails
	for {
		select {
		case text := <-l.events:
			if text == nil {
				return
			}
			_, _ = fmt.Fprintf(w, "%s\n", text) // fails only at the end of the link
		case <-l.done:
			return
		}
	}
}

// hasRoom reports whether events other than those of the question's end may be sent.
func (l *link) hasRoom() bool { return len(l.events) <= maxQueuedEvents-reservedEvents }

func (l *link) send(texts ...[]byte) {
	for _, text := range texts {
		l.events <- text
		l.sent++
	}
}

// close ends the connection in order, unless that takes until late.
func (l *link) close(late <-chan time.Time) {
	l.events <- nil
	select {
	case <-l.done:
	case <-late:
	}
}

// abandon ends the connection at once.
func (l *link) abandon() {
	l.cancel()
	<-l.done
}
