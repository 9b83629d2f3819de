package client

import (
	"bytes"
	"cmp"
	"errors"
	"io"

	"github.com/sluice-relay/sluice/codec/sse"
)

// Replay decodes an event stream and decides whether a replay (live=0) is
// complete. The comment replay-complete is optional in AEP, so a clean end
// counts too, unless the relay is known to send the comment.
type Replay struct {
	Decoder sse.Decoder

	marked    bool // replay-complete came
	needsMark bool // open or shutting-down came
	retry     bool
	events    bool
	tail      []byte // the last bytes
}

// Feed decodes the next bytes and passes their items, borrowed, to take.
func (r *Replay) Feed(p []byte, take func(sse.Item)) error {
	const keep = len("\n\r\n")
	r.tail = append(r.tail[max(len(r.tail)-keep, 0):], p[max(len(p)-keep, 0):]...)
	return r.Decoder.Feed(p, func(it sse.Item) error {
		switch it.Kind {
		case sse.KindEvent:
			r.events = true
		case sse.KindRetry:
			r.retry = true
		case sse.KindComment:
			switch word, _, _ := bytes.Cut(it.Data, []byte(" ")); string(word) {
			case "replay-complete":
				r.marked = true
			case "open", "shutting-down":
				r.needsMark = true
			}
		}
		take(it)
		return nil
	})
}

// ErrReplayCut means that a replay ended before it was complete.
var ErrReplayCut = errors.New("the replay was cut off before its end")

// ReadAll feeds a body up to its end. It returns nil if the replay is complete.
func (r *Replay) ReadAll(body io.Reader, take func(sse.Item)) error {
	buf := make([]byte, 64<<10)
	for {
		n, readErr := body.Read(buf)
		err := cmp.Or(r.Feed(buf[:n], take), readErr)
		switch {
		case err == nil:
		case r.Complete(err == io.EOF):
			return nil
		case err == io.EOF:
			return ErrReplayCut
		default:
			return err
		}
	}
}

// Complete reports whether the replay is complete. eof says that the body has
// ended without an error.
func (r *Replay) Complete(eof bool) bool {
	// A busy relay, or a proxy without one, answers with only a retry field.
	turnedAway := r.retry && !r.events
	betweenEvents := len(r.tail) == 0
	for _, blankLine := range []string{"\n\n", "\r\r", "\n\r\n"} {
		betweenEvents = betweenEvents || bytes.HasSuffix(r.tail, []byte(blankLine))
	}
	endedCleanly := eof && betweenEvents && !turnedAway
	return r.marked || (endedCleanly && !r.needsMark)
}
