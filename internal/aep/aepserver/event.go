package aepserver

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
)

// A form combines a capture ceiling and a wire format. Each ceiling resolves to
// one of three levels, so an event has at most nine frames (R197), and seven more
// for readers with a cursor.
const (
	wireSocket        = iota // WebSocket text frame
	wireChunked              // SSE, one HTTP chunk per message
	wirePlain                // SSE for HTTP/1.0
	wireCursorChunked        // these two are built by cursorFramer
	wireCursorPlain
	wires
)

// The cursor frame that follows an event on a socket is asked for as
// formWithTrailer. It resolves to formTrailer, the only free slot of an entry.
const (
	formWithTrailer = stream.Form(len(ceilings) * wires)
	formTrailer     = stream.Form(stream.MaxForms - 1)
)

// The ceiling, or the resolved level, within a form.
const (
	asReceived = iota
	atNone
	atMetadata
	ceilingRedacted // resolves to one of the others
)

var ceilings = [...]aep.Ceiling{
	asReceived:      aep.NoCeiling,
	atNone:          aep.CeilingAt(aep.LevelNone),
	atMetadata:      aep.CeilingAt(aep.LevelMetadata),
	ceilingRedacted: aep.CeilingAt(aep.LevelRedacted),
}

// formOf returns the form for a ceiling and a wire format. The ceiling full is
// the same as no ceiling (R242).
func formOf(c aep.Ceiling, wire int) stream.Form {
	for i, known := range ceilings {
		if c == known {
			return stream.Form(i*wires + wire)
		}
	}
	return stream.Form(wire)
}

// logged is an event as the engine sees it.
type logged aep.Event

// AppendKeys implements stream.Event.
func (l *logged) AppendKeys(dst []uint64) []uint64 { return (*aep.Event)(l).AppendKeys(dst) }

// Resolve implements stream.Event (R242).
func (l *logged) Resolve(f stream.Form) (form, base stream.Form) {
	if f == formWithTrailer {
		return formTrailer, 0
	}
	ev := (*aep.Event)(l)
	wire, ceiling := f%wires, f/wires
	level := stream.Form(asReceived)
	if to, rewrite := aep.ResultLevel(ev.Capture(), ev.HasData(), ceilings[ceiling]); rewrite {
		level = atMetadata
		if to == aep.LevelNone {
			level = atNone
		}
	}
	return level*wires + wire, level * wires
}

// AppendFrame implements stream.Event.
func (l *logged) AppendFrame(dst []byte, f stream.Form, base []byte) []byte {
	ev := (*aep.Event)(l)
	if f%wires == wireSocket {
		to := aep.LevelMetadata
		if f/wires == atNone {
			to = aep.LevelNone
		}
		return wsframe.AppendText(dst, ev.AppendDownlevel(nil, to))
	}
	return appendSSE(dst, ev, socketText(base), f%wires == wireChunked)
}

// socketText returns the payload of a whole unmasked frame.
func socketText(frame []byte) []byte {
	switch frame[1] & 0x7f {
	case 127:
		return frame[10:]
	case 126:
		return frame[4:]
	}
	return frame[2:]
}

// appendSSE appends one event as an SSE message, whole in one chunk where the
// stream is chunked (R272, R272a, R273).
func appendSSE(dst []byte, ev *aep.Event, text []byte, chunked bool) []byte {
	var id []byte
	if seq, ok := ev.Seq(); ok {
		id, _ = sse.AppendID(nil, ev.Session(), ev.Epoch(), seq)
	}
	if !chunked {
		return sse.AppendEvent(dst, ev.Type(), text, id)
	}
	return http1.AppendChunk(dst, sse.AppendEvent(nil, ev.Type(), text, id))
}

// entryBytes is the overhead per event: the stream.Entry and its slot.
const entryBytes = 128

func newEntry(ev *aep.Event) *stream.Entry {
	e := stream.NewEntry((*logged)(ev), ev.Frame())
	e.Session = ev.Session()
	if seq, ok := ev.Seq(); ok {
		e.Sequence, e.Sequenced = stream.Sequence{Epoch: ev.Epoch(), Seq: seq}, true
	}
	e.Droppable = ev.Severity() <= aep.SeverityInfo
	e.Urgent, e.Awaited = ev.Urgent(), ev.Awaited()
	e.SizeBytes = int32(min(ev.SizeBytes()+entryBytes, 1<<31-1))
	return e
}

// keySeeds are random, so that clients cannot construct colliding dedupe keys.
var keySeeds = [4]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed(), maphash.MakeSeed(), maphash.MakeSeed()}

// dedupeKey hashes the pair (source, id) (R161). Each part has seeds of its own,
// so two different pairs have the same key only by chance.
func dedupeKey(ev *aep.Event) session.Key { return dedupeKeyOf(ev.Source(), ev.ID()) }

func dedupeKeyOf(source, id string) (k session.Key) {
	binary.LittleEndian.PutUint64(k[:8], maphash.String(keySeeds[0], source)^maphash.String(keySeeds[1], id))
	binary.LittleEndian.PutUint64(k[8:], maphash.String(keySeeds[2], source)^maphash.String(keySeeds[3], id))
	return k
}

// selector is a filter as the engine sees it.
type selector struct{ *aep.Filter }

var _ fanout.Selector = selector{}

// Match implements fanout.Selector: the filter sees the event as received
// (R225).
func (s selector) Match(e stream.Event) bool {
	ev, _ := unwrap(e)
	return ev != nil && s.Filter.Match(ev)
}
