package distanceload

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
)

// The sizes of routine events.
const smallBytes, largeBytes = 300, 4000

// An event's ID is idPrefix, its session's number, a hyphen, and its number in that session.
const idPrefix = `"id":"distance-`

// words fill an event up to its size.
var words = strings.Repeat("a few more words of the reply, as a model writes them; ", largeBytes/50)

// session is the source of some events. One socket publishes them.
type session struct {
	number, fleet int
	size          int // of its routine events, or 0 if it asks questions

	owed     atomic.Int64 // how many events the reader must get in the end
	received atomic.Int64
}

// appendEvent appends the session's event with that number.
func (s *session) appendEvent(dst []byte, seq int64) []byte {
	start := len(dst)
	dst = strconv.AppendInt(append(dst, `{"aep":"0.1",`+idPrefix...), int64(s.number), 10)
	dst = strconv.AppendInt(append(dst, '-'), seq, 10)
	dst = append(dst, `","time":"2026-01-01T00:00:00Z","source":"urn:acme:bench","agent":"bench","capture":"full","session":"s`...)
	dst = strconv.AppendInt(dst, int64(s.number), 10)
	dst = strconv.AppendInt(append(dst, `","seq":`...), seq, 10)
	if s.size == 0 {
		return append(dst, `,"type":"attention.requested","severity":"notice","data":{"kind":"permission","prompt":"May I?"}}`...)
	}
	const end = `"}}`
	dst = strconv.AppendUint(append(dst, `,"type":"x.acme.chat.delta","data":{"text":"`...), rand.Uint64(), 16)
	dst = append(dst, words[:s.size-len(end)-(len(dst)-start)]...)
	return append(dst, end...)
}

// check reads a fleet's events, each on a line of its own, until the stream ends or one is wrong
// (DISTANCE-1). It calls each, unless that is nil, before an event counts as received.
func check(stream io.Reader, fleet int, sessions []*session, each func(s *session, seq int64)) error {
	lines := bufio.NewScanner(stream)
	lines.Buffer(make([]byte, 256<<10), 0)
	for lines.Scan() {
		_, rest, found := bytes.Cut(lines.Bytes(), []byte(idPrefix))
		if !found {
			continue
		}
		id, _, _ := bytes.Cut(rest, []byte(`"`))
		first, second, _ := bytes.Cut(id, []byte("-"))
		number, err := strconv.ParseUint(string(first), 10, 16)
		if err != nil || int(number) >= len(sessions) || sessions[number].fleet != fleet {
			return fmt.Errorf("the reader of fleet %d got the foreign event %.40q", fleet, id)
		}
		s := sessions[number]
		seq, err := strconv.ParseInt(string(second), 10, 64)
		if err != nil || seq != s.received.Load() {
			return fmt.Errorf("a reader got the event %.40q in place of number %d", id, s.received.Load())
		}
		if each != nil {
			each(s, seq)
		}
		s.received.Add(1)
	}
	return lines.Err()
}

// missing returns how many events the readers have yet to get.
func missing(sessions []*session) (events int64) {
	for _, s := range sessions {
		events += max(s.owed.Load()-s.received.Load(), 0)
	}
	return events
}
