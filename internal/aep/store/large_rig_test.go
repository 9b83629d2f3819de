package store_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Sizes of large events. Even a compressed frame of the first is large, and the second is more
// than the relay compresses.
const compressedBytes, uncompressedBytes = 100 << 10, 260 << 10

// openingBytes is room for a response's head and the start of its first event.
const openingBytes = 2000

var everyWire = []string{"socket", "deflate", "chunked", "gzip", "plain"}

// largeEvent returns an event with a name such as "a0". Its padding depends on the seed, shrinks
// by only a quarter when it is compressed, and is outside the data, so that no ceiling removes it.
func largeEvent(name string, size int, seed byte) string {
	random := make([]byte, size/4*3)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(random)
	e := relaytest.Event{
		ID: name, Type: "run.started", Session: name[:1], Severity: "notice", Capture: "full",
		Extra: `"padding":"` + base64.RawURLEncoding.EncodeToString(random) + `"`, Data: `{"prompt":"secret"}`,
	}
	_, _ = fmt.Sscan(name[1:], &e.Seq)
	return e.JSON()
}

// currentCursor returns the cursor after all events so far.
func currentCursor(r *aeptest.Rig) string {
	c := r.CursorStream("plain", "cursor=now").Want("now", "")
	c.Reset()
	return c.Cursor
}

// trimWindow leaves the events to the replay buffers and the history. Unlike Rig.TurnWindow, it
// publishes nothing that a reader of all fleets would get.
func trimWindow(r *aeptest.Rig) {
	if r.Journal != nil {
		r.Store.AgeLog()
	} else {
		r.Config.Events.TrimBefore(r.Config.Events.Next())
	}
}

// view is what a reader asks for. Only grant and wire are required.
type view struct {
	grant, wire     string
	capture, filter string
	cursor, from    string
	showFleet       bool
}

func (v view) isSocket() bool { return v.wire == "socket" || v.wire == "deflate" }

// parameters returns those that are set, as a stream's query and as a subscribe frame.
func (v view) parameters(id string) (query, frame string) {
	values, members := url.Values{}, map[string]any{"type": "subscribe", "id": id}
	for name, value := range map[string]string{"capture": v.capture, "cursor": v.cursor, "from": v.from} {
		if value != "" {
			values.Set(name, value)
			members[name] = value
		}
	}
	if v.filter != "" {
		values.Set("filter", v.filter)
		members["filter"] = json.RawMessage(v.filter)
	}
	if v.showFleet {
		values.Set("show_fleet", "1")
		members["show_fleet"] = true
	}
	text, _ := json.Marshal(members)
	return values.Encode(), string(text)
}

// viewer is a reader on any wire.
type viewer struct {
	*aeptest.Wire
	view
}

// openStalled opens a reader whose socket takes only openingBytes.
func openStalled(r *aeptest.Rig, v view) viewer {
	query, frame := v.parameters("q")
	request := "GET /stream?access_token=t-" + v.grant + "&" + query + map[string]string{
		"chunked": " HTTP/1.1", "gzip": "&compress=1 HTTP/1.1", "plain": " HTTP/1.0",
	}[v.wire] + "\r\nHost: x\r\n\r\n"
	var w *aeptest.Wire
	switch v.wire {
	case "socket":
		w = r.JoinAs(v.grant)
	case "deflate":
		w = r.JoinCompressed(v.grant)
	default:
		w = r.Dial()
	}
	if v.isSocket() {
		request = aeptest.ClientFrame(relaytest.OpText, frame)
	}
	w.Room(openingBytes)
	w.Send(request)
	return viewer{w, v}
}

// readInStep lets all readers take stepBytes at a time, until none gets more. They thus stay
// within the same frames. settle runs the relay after each step.
func readInStep(readers []viewer, stepBytes int, settle func()) {
	for before, total := int64(-1), int64(0); total != before; {
		for _, c := range readers {
			c.Room(stepBytes)
		}
		settle()
		before, total = total, 0
		for _, c := range readers {
			total += c.Written
		}
	}
}

// message is an event, a gap or a bare cursor. A WebSocket's events have no cursor.
type message struct{ event, gap, cursor string }

// String abbreviates the event's padding to its checksum.
func (m message) String() string {
	before, rest, _ := strings.Cut(m.event, `"padding":"`)
	padding, after, _ := strings.Cut(rest, `"`)
	return fmt.Sprintf("\n%s%08x%s %s %s", before, crc32.ChecksumIEEE([]byte(padding)), after, m.gap, m.cursor)
}

// messages decodes the whole messages that the reader has received. Call it once.
func (c viewer) messages() (all []message) {
	add := func(text, id string) {
		if strings.HasPrefix(text, `{"aep"`) {
			all = append(all, message{event: text, cursor: id})
			return
		}
		notice := aeptest.Item{Cursor: id}
		if err := json.Unmarshal([]byte(text), &notice); err != nil && len(text) > openingBytes {
			c.Rig.T.Errorf("%+v got %.100q", c.view, text)
		}
		if notice.Cursor != "" {
			all = append(all, message{gap: notice.Reason, cursor: notice.Cursor})
		}
	}
	if c.isSocket() {
		for _, text := range c.Frames() {
			add(text, "")
		}
		return all
	}
	blocks := strings.Split(c.body(), "\n\n")
	for _, block := range blocks[:len(blocks)-1] {
		fields := map[string]string{}
		for line := range strings.SplitSeq(block, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			fields[name] = value
		}
		add(fields["data"], fields["id"])
	}
	return all
}

// body returns the text of a stream, which need not have ended.
func (c viewer) body() string {
	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(c.Received())), nil)
	if err != nil || response.StatusCode != http.StatusOK {
		c.Rig.T.Fatalf("%+v got %.300q: %v", c.view, c.Received(), err)
	}
	in := response.Body
	if c.wire == "gzip" {
		if in, err = gzip.NewReader(in); err != nil {
			c.Rig.T.Fatalf("%+v: %v", c.view, err)
		}
	}
	var text strings.Builder
	text.Grow(len(c.Received()) * 3 / 2)
	if _, err := io.Copy(&text, in); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		c.Rig.T.Fatalf("%+v: %v", c.view, err)
	}
	return text.String()
}

// eventsOf returns the messages that are events.
func eventsOf(all []message) (events []message) {
	for _, m := range all {
		if m.event != "" {
			events = append(events, m)
		}
	}
	return events
}
