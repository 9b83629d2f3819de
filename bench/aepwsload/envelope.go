package aepwsload

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/bench/load"
)

const (
	idDigits  = 10 // in "bench-0000000042", the marker for bench/load
	keyDigits = 5  // of the target or session "s00042"
	seqDigits = 7
	// firstSeq is the AEP sequence number of event 0, chosen so that all sequence
	// numbers have the same width.
	firstSeq = 1_000_000
	// nobody is the key of events that no subscriber asked for.
	nobody = 99_999
	// eventBytes is the size of an event as the AEP surface delivers it.
	eventBytes = 512
	// deliveryBytes is what aepws adds to a delivered event: mode, number, cursor
	// and subscription (B57), assuming four-digit numbers.
	deliveryBytes = 75
)

// template generates event texts of equal length. Immutable.
type template struct {
	text         []byte // with zeros for digits
	id, key, seq int    // offsets of the digits; seq is 0 if absent
}

// newTemplate pads an event text to the given size, at its one %s.
func newTemplate(format string, size int) template {
	pad := size - len(format) + len("%s")
	text := fmt.Sprintf(format, strings.Repeat("x", max(pad, 0)))
	s := template{
		text: []byte(text),
		id:   strings.Index(text, `"bench-`) + len(`"bench-`),
		key:  strings.Index(text, `"s`+strings.Repeat("0", keyDigits)+`"`) + len(`"s`),
	}
	const seq = `"seq":`
	if i := strings.Index(text, seq); i >= 0 {
		s.seq = i + len(seq)
	}
	return s
}

// append appends one event as a client's message.
func (s *template) append(dst []byte, event, key int) []byte {
	// A zero mask leaves the text unchanged, so the digits can be written in
	// place.
	dst = load.AppendMessage(dst, s.text)
	t := dst[len(dst)-len(s.text):]
	digits(t[s.id:s.id+idDigits], event)
	digits(t[s.key:s.key+keyDigits], key)
	if s.seq > 0 {
		digits(t[s.seq:s.seq+seqDigits], firstSeq+event)
	}
	return dst
}

// digits writes v into p, with leading zeros.
func digits(p []byte, v int) {
	for i := len(p) - 1; i >= 0; i-- {
		p[i] = byte('0' + v%10)
		v /= 10
	}
}

// surface describes how a client talks to aep or aepws. Immutable.
type surface struct {
	name    string
	request []byte
	hello   string // a client's first message
	emitter string // a publisher's first message
	opened  string // text expected in the reply
	// subscribe builds a request for one key's events, or for all events if own is
	// false. subscribed is the text expected in the reply.
	subscribe  func(own bool, key int) string
	subscribed string
	event      template
}

// quiet opens an aepws session without heartbeats (B36), so that only events
// arrive. The relay assigns its ID (B32).
const quiet = `{"type":"session.opened","payload":{"version":"0.1","capabilities":{"heartbeat_interval_ms":0}}}`

// aepwsSurface is the surface under test.
var aepwsSurface = surface{
	name:    "aepws",
	request: bytes.Replace(load.Upgrade("/aep", ""), []byte("\r\n"), []byte("\r\nSec-WebSocket-Protocol: aep-0.1\r\n"), 1),
	hello:   quiet, emitter: quiet, opened: `"session.ready"`,
	subscribe: func(own bool, key int) string {
		filter := `"types":["*"]`
		if own {
			filter = fmt.Sprintf(`"target":"s%05d"`, key)
		}
		return requested(filter + `,"delivery_mode":"best_effort"`)
	},
	subscribed: `"subscription.created"`,
	event: newTemplate(`{"aep_version":"0.1","id":"bench-0000000000","type":"message.delta","source":"bench",`+
		`"target":"s00000","created_at":"2026-01-01T00:00:00Z","payload":{"text":"%s"},`+
		`"delivery":{"mode":"best_effort"}}`, eventBytes-deliveryBytes),
}

// aepSurface is the baseline.
var aepSurface = surface{
	name:    "AEP",
	request: load.Upgrade("/socket", ""),
	hello:   `{"type":"hello","versions":["0.1"],"role":"consumer"}`,
	emitter: `{"type":"hello","versions":["0.1"],"role":"emitter"}`, opened: `"hello"`,
	subscribe: func(own bool, key int) string {
		if own {
			return fmt.Sprintf(`{"type":"subscribe","id":"a","filter":{"session":"s%05d"}}`, key)
		}
		return `{"type":"subscribe","id":"a"}`
	},
	subscribed: `"subscribed"`,
	event: newTemplate(`{"aep":"0.1","id":"bench-0000000000","type":"message.delta","time":"2026-01-01T00:00:00Z",`+
		`"source":"urn:bench","agent":"b","severity":"notice","session":"s00000","seq":`+strconv.Itoa(firstSeq)+
		`,"data":{"text":"%s"}}`, eventBytes),
}

// requested builds an aepws subscription request from the members of a filter.
func requested(filter string) string {
	return `{"type":"subscription.requested","id":"sub","payload":{` + filter + `}}`
}

// class returns n subscribers with the same subscription.
func (f *surface) class(n int, own bool, key int) load.Class {
	return load.Class{
		Name: f.name, Count: n, Kind: load.WebSocket, Request: f.request,
		After: load.Messages(f.hello, f.subscribe(own, key)), Ready: f.subscribed,
	}
}

// publisher returns a publisher that takes each event's key from keyOf.
func (f *surface) publisher(keyOf func(event int) int) load.Publisher {
	return load.Publisher{
		Request: f.request, After: load.Messages(f.emitter), Ready: f.opened,
		Encode: func(dst []byte, event int) []byte { return f.event.append(dst, event, keyOf(event)) },
	}
}
