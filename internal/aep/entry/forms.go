package entry

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/stream"
)

// The wire formats. A form combines one with a capture ceiling. Each ceiling resolves to
// one of three levels, so an event has at most nine frames (R197), and seven more
// for readers with a cursor.
const (
	WireSocket        = iota // WebSocket text frame
	WireChunked              // SSE, one HTTP chunk per message
	WirePlain                // SSE for HTTP/1.0
	WireCursorChunked        // these two are built by package store
	wireCursorPlain
	Wires
)

// The cursor frame that follows an event on a socket is asked for as
// FormWithTrailer. It resolves to FormTrailer, the only free slot of an entry.
const (
	FormWithTrailer = stream.Form(len(Ceilings) * Wires)
	FormTrailer     = stream.Form(stream.MaxForms - 1)
)

// The ceiling, or the resolved level, within a form.
const (
	asReceived = iota
	atNone
	atMetadata
	ceilingRedacted // resolves to one of the others
)

// Ceilings are the distinct ceilings, in the order of their forms. Shared, immutable.
var Ceilings = [...]aep.Ceiling{
	asReceived:      aep.NoCeiling,
	atNone:          aep.CeilingAt(aep.LevelNone),
	atMetadata:      aep.CeilingAt(aep.LevelMetadata),
	ceilingRedacted: aep.CeilingAt(aep.LevelRedacted),
}

// FormOf returns the form for a ceiling and a wire format. The ceiling full is
// the same as no ceiling (R242).
func FormOf(c aep.Ceiling, wire int) stream.Form {
	for i, known := range Ceilings {
		if c == known {
			return stream.Form(i*Wires + wire)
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
	if f == FormWithTrailer {
		return FormTrailer, 0
	}
	ev := (*aep.Event)(l)
	wire, ceiling := f%Wires, f/Wires
	level := stream.Form(asReceived)
	if to, rewrite := aep.ResultLevel(ev.Capture(), ev.HasData(), Ceilings[ceiling]); rewrite {
		level = atMetadata
		if to == aep.LevelNone {
			level = atNone
		}
	}
	return level*Wires + wire, level * Wires
}

// AppendFrame implements stream.Event.
func (l *logged) AppendFrame(dst []byte, f stream.Form, base []byte) []byte {
	ev := (*aep.Event)(l)
	if f%Wires == WireSocket {
		to := aep.LevelMetadata
		if f/Wires == atNone {
			to = aep.LevelNone
		}
		return wsframe.AppendText(dst, ev.AppendDownlevel(nil, to))
	}
	return appendSSE(dst, ev, SocketText(base), f%Wires == WireChunked)
}
