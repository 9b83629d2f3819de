package publish

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/client/transport"
)

// maxErrors bounds the error frames kept between two pongs. A relay sends one
// for each line of a batch, and some that come late (R397).
const maxErrors = 2 * socketBatchLines

// settled is a pong and the error frames that preceded it.
type settled struct {
	ping   int64
	at     time.Time
	cursor string // "" if the pong has none
	errors []*message
}

// inbox reads a connection continuously, so that the relay can always write
// while we do.
type inbox struct {
	conn  *socketConn
	agent *Socket
	stall *transport.Watchdog // extended by each reply
	ready chan struct{}       // capacity 1

	// Owned by read.
	scanner aep.Scanner
	named   senderFrame // zero unless it was the last message

	mu      sync.Mutex
	errors  []*message // since the last pong
	settled []settled  // at most one for each ping under way
	err     error      // ended the connection
}

func newInbox(c *socketConn, agent *Socket, stall *transport.Watchdog) *inbox {
	return &inbox{conn: c, agent: agent, stall: stall, ready: make(chan struct{}, 1)}
}

// read reads until the connection ends.
func (in *inbox) read(ctx context.Context) {
	for {
		m, err := in.conn.read(ctx)
		in.keep(m, err)
		if err != nil {
			return
		}
	}
}

// keep passes commands on, and stores error frames, pongs and a read error.
func (in *inbox) keep(m *message, err error) {
	if err == nil && in.passOn(m) {
		return
	}
	in.stall.Extend()
	in.mu.Lock()
	switch {
	case err != nil:
		in.err = err
	case m.Type == "error" && len(in.errors) < maxErrors:
		in.errors = append(in.errors, m)
	case m.Type == "pong":
		if n, err := strconv.ParseInt(string(m.T), 10, 64); err == nil {
			in.settled = append(in.settled, settled{ping: n, at: time.Now(), cursor: stringOf(m.Cursor), errors: in.errors})
			in.errors = nil
		}
	}
	in.mu.Unlock()
	select {
	case in.ready <- struct{}{}:
	default:
	}
}

// senderFrame names the grant that sent the command with an id.
type senderFrame struct{ id, grant string }

// passOn reports whether a message is a command, and hands it to the agent.
func (in *inbox) passOn(m *message) bool {
	isCommand := strings.Contains(m.Type, ".")
	switch {
	case in.agent.OnCommandFrom != nil:
		sender := in.senderOf(m.text)
		if isCommand {
			in.agent.OnCommandFrom(m.text, sender)
		}
	case isCommand && in.agent.OnCommand != nil:
		in.agent.OnCommand(m.text)
	}
	return isCommand
}

// senderOf must see every message. It returns the grant that the message before
// named for this one, or "".
func (in *inbox) senderOf(text []byte) string {
	named := in.named
	in.named = senderFrame{}
	if in.scanner.Scan(text) != nil {
		return ""
	}
	id, _ := in.scanner.StringMember("id")
	if typ, _ := in.scanner.StringMember("type"); typ == aep.FrameSender {
		grant, _ := in.scanner.StringMember("grant")
		in.named = senderFrame{id, grant}
	}
	if id != named.id {
		return ""
	}
	return named.grant
}

// take returns what came since the last call.
func (in *inbox) take() ([]settled, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	s := in.settled
	in.settled = nil
	return s, in.err
}

// lastTimeout is how long to wait for a close frame that explains a failed
// write.
const lastTimeout = 2 * time.Second

// last is like take for a failed connection: it waits for the relay's final
// messages.
func (in *inbox) last() (all []settled, err error) {
	deadline := time.NewTimer(lastTimeout)
	defer deadline.Stop()
	for {
		got, err := in.take()
		all = append(all, got...)
		if err != nil {
			return all, err
		}
		select {
		case <-in.ready:
		case <-deadline.C:
			return all, nil
		}
	}
}
