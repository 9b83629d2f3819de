package entry

import (
	"encoding/binary"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// A record is an entry's content without pointers, for the packed replay buffers of one fleet.
// Its first byte names the content's type, and the packed aep.Event comes last.
const (
	recordLogged = iota
	recordFleet
	recordStored
)

// The fields that a storedEvent's record has in between, little-endian.
const (
	storedBatch  = 0
	storedMillis = 8
	storedIndex  = 16
	storedCheck  = 20
	storedLog    = 24
	storedWaited = 28
	storedKind   = 30
	storedWhole  = 31
	storedBytes  = 32
)

// AppendPacked implements session.Packer for the fleet's events.
func (k FleetKey) AppendPacked(dst []byte, content stream.Event) []byte {
	ev, key := Unwrap(content)
	if ev == nil || key != k || !ev.CanPack() {
		return dst
	}
	switch e := content.(type) {
	case *logged:
		dst = append(dst, recordLogged)
	case *fleetEvent:
		dst = append(dst, recordFleet)
	case *storedEvent:
		dst = e.appendFields(append(dst, recordStored))
	}
	return ev.AppendPacked(dst)
}

// Unpack implements session.Packer.
func (k FleetKey) Unpack(record string, spare *stream.Entry) *stream.Entry {
	switch record[0] {
	case recordLogged:
		e, content := reuse[logged](spare)
		return content.unpack(e, content, record[1:])
	case recordFleet:
		e, content := reuse[fleetEvent](spare)
		content.key = k
		return content.unpack(e, content, record[1:])
	}
	e, content := reuse[storedEvent](spare)
	content.key = k
	content.setFields(record[1:])
	return content.unpack(e, content, record[1+storedBytes:])
}

// reuse returns spare and its content if that has the type E, and otherwise new ones.
func reuse[E any](spare *stream.Entry) (*stream.Entry, *E) {
	if spare != nil {
		if content, ok := any(spare.Event).(*E); ok {
			return spare, content
		}
	}
	p := new(packed[E])
	return &p.entry, &p.event
}

// unpack fills l, which is content or a part of it, and returns e as the entry of that content.
func (l *logged) unpack(e *stream.Entry, content stream.Event, event string) *stream.Entry {
	ev := (*aep.Event)(l)
	ev.SetPacked(event)
	e.Init(content, ev.Frame())
	return e
}

func (e *storedEvent) appendFields(dst []byte) []byte {
	var f [storedBytes]byte
	le := binary.LittleEndian
	le.PutUint64(f[storedBatch:], e.batch)
	le.PutUint64(f[storedMillis:], uint64(e.millis))
	le.PutUint32(f[storedIndex:], e.index)
	le.PutUint32(f[storedCheck:], e.check)
	le.PutUint32(f[storedLog:], e.log)
	le.PutUint16(f[storedWaited:], e.waitedMillis)
	f[storedKind] = byte(e.kind)
	if e.whole {
		f[storedWhole] = 1
	}
	return append(dst, f[:]...)
}

func (e *storedEvent) setFields(fields string) {
	var f [storedBytes]byte
	copy(f[:], fields)
	le := binary.LittleEndian
	e.batch = le.Uint64(f[storedBatch:])
	e.millis = int64(le.Uint64(f[storedMillis:]))
	e.index = le.Uint32(f[storedIndex:])
	e.check = le.Uint32(f[storedCheck:])
	e.log = le.Uint32(f[storedLog:])
	e.waitedMillis = le.Uint16(f[storedWaited:])
	e.kind = history.CursorKind(f[storedKind])
	e.whole = f[storedWhole] != 0
}
