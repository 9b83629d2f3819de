package aepwsload

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	codec "github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

const (
	// readBytes is how much of a connection is read at once.
	readBytes = 64 << 10
	// maxMessage bounds what is read of a message.
	maxMessage = 1 << 20
)

var errAnswer = errors.New("aepwsload: unexpected answer")

// conn is an aepws client that reads messages and answers pings. Owned by one
// goroutine.
type conn struct {
	net.Conn
	in      *bufio.Reader
	frames  wsframe.Reader
	scratch wsframe.Scratch
	text    []byte // the last message read
}

// newConn expects whole messages only (B10).
func newConn(c net.Conn) *conn {
	return &conn{Conn: c, in: bufio.NewReaderSize(c, readBytes), frames: wsframe.Reader{Client: true, Whole: true, Limit: maxMessage}}
}

// dial opens an aepws session without heartbeats.
func dial(addr string) (*conn, error) {
	c, err := net.DialTimeout("tcp4", addr, ioTimeout)
	if err != nil {
		return nil, err
	}
	k := newConn(c)
	if err := k.open(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return k, nil
}

func (k *conn) open() error {
	if err := k.SetDeadline(time.Now().Add(ioTimeout)); err != nil {
		return err
	}
	if _, err := k.Write(load.AppendMessage(bytes.Clone(aepwsSurface.request), quiet)); err != nil {
		return err
	}
	res, err := http.ReadResponse(k.in, nil)
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("%w: %s", errAnswer, res.Status)
	}
	return k.expect(aepwsSurface.opened)
}

// expect reads one message and checks that it contains the given text.
func (k *conn) expect(want string) error {
	text, err := k.next()
	if err == nil && !bytes.Contains(text, []byte(want)) {
		err = fmt.Errorf("%w: %.300q has no %s", errAnswer, text, want)
	}
	return err
}

// next reads a message, with a timeout. The text is borrowed until the next
// call.
func (k *conn) next() ([]byte, error) {
	for {
		if k.in.Buffered() == 0 {
			_ = k.SetReadDeadline(time.Now().Add(ioTimeout)) // on a closed connection, Peek fails too
			if _, err := k.in.Peek(1); err != nil {
				return nil, err
			}
		}
		buffered, _ := k.in.Peek(k.in.Buffered())
		n, m, err := k.frames.Feed(buffered, &k.scratch)
		_, _ = k.in.Discard(n)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w: %w", errAnswer, err)
		case m.Op == wsframe.OpText:
			k.text = m.Payload
			return k.text, nil
		case m.Op == wsframe.OpPing:
			if _, err := k.Write(wsframe.AppendMasked(nil, wsframe.OpPong, true, [4]byte{}, m.Payload)); err != nil {
				return nil, err
			}
		case m.Complete() && m.Op != wsframe.OpPong:
			return nil, fmt.Errorf("%w: a frame of opcode %d: %.200q", errAnswer, m.Op, m.Payload)
		}
	}
}

// member returns a string member of a message. It assumes the relay's own
// encoding, without white space or escapes.
func member(text []byte, name string) []byte {
	_, after, _ := bytes.Cut(text, []byte(`"`+name+`":"`))
	return after[:max(bytes.IndexByte(after, '"'), 0)]
}

// number returns a member that is a number, and -1 if there is none.
func number(text []byte, name string) int64 {
	_, after, found := bytes.Cut(text, []byte(`"`+name+`":`))
	if !found {
		return -1
	}
	end := 0
	for end < len(after) && after[end] >= '0' && after[end] <= '9' {
		end++
	}
	n, err := strconv.ParseInt(string(after[:end]), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// acknowledged reads the acknowledgement of an event, and returns its number in
// the log (B55 of the contract).
func (k *conn) acknowledged(id []byte) (int64, error) {
	text, err := k.next()
	if err != nil {
		return 0, err
	}
	if !bytes.Contains(text, []byte(`"type":"event.acknowledged"`)) || !bytes.Equal(member(text, "acknowledged_event_id"), id) {
		return 0, fmt.Errorf("%w: not the acknowledgement of %s: %.400q", errAnswer, id, text)
	}
	of, seq, err := codec.ParseCursor(member(text, "cursor"))
	if err != nil || !bytes.Equal(of, id) {
		return 0, fmt.Errorf("%w: no cursor of %s: %.400q", errAnswer, id, text)
	}
	return seq, nil
}
