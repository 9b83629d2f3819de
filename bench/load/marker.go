//go:build linux

package load

import (
	"bytes"
	"encoding/binary"
)

const (
	// markerText begins the marker; ten digits and a quote or hyphen end it.
	markerText  = `"id":"bench-`
	digits      = 10
	markerBytes = len(markerText) + digits + 1

	// maxGap bounds found.gap. Where events are spaced, each is longer than this,
	// so none fits into a gap.
	maxGap = 128

	// noNumber stands for a marker that is damaged.
	noNumber = -1
)

var (
	marker     = []byte(markerText)
	markerHead = binary.LittleEndian.Uint64(marker)
	markerRest = binary.LittleEndian.Uint32(marker[8:])
)

// numberAt parses the marker at the start of w, which holds at least
// markerBytes. isMarker reports whether the prefix matches. The number is
// noNumber unless ten digits and a quote or hyphen follow.
func numberAt(w []byte) (n int64, isMarker bool) {
	_ = w[markerBytes-1]
	if binary.LittleEndian.Uint64(w) != markerHead || binary.LittleEndian.Uint32(w[8:]) != markerRest {
		return 0, false
	}
	high, ok := eightDigits(binary.LittleEndian.Uint64(w[12:]))
	a, b := w[20]-'0', w[21]-'0'
	if !ok || a > 9 || b > 9 || (w[22] != '"' && w[22] != '-') {
		return noNumber, true
	}
	return high*100 + int64(a)*10 + int64(b), true
}

// eightDigits parses eight ASCII digits, the first in the lowest byte of v.
func eightDigits(v uint64) (int64, bool) {
	const zeros, tops = 0x3030303030303030, 0xf0f0f0f0f0f0f0f0
	if v&tops != zeros || (v+0x0606060606060606)&tops != zeros {
		return 0, false
	}
	// Join neighbours: 8 digits, 4 pairs, 2 fours, 1 eight.
	v -= zeros
	v = (v*10 + v>>8) & 0x00ff00ff00ff00ff
	v = (v*100 + v>>16) & 0x0000ffff0000ffff
	v = (v*10000 + v>>32) & 0x00000000ffffffff
	return int64(v), true
}

// shape is the learned layout of a class's frames. It is only a hint: a wrong
// one costs a search.
type shape struct {
	at         int // offset of the marker in a frame's payload
	chunkBytes int // SSE: length of a chunk that is one whole event

	// anyLength means that an SSE chunk of any length holds at most one event. It is
	// not learned. If it is wrong, the other events count as lost.
	anyLength bool
}

// find returns the event number in the complete message m. isEvent is false if
// there is no marker, and n is noNumber if the marker is damaged.
func (s *shape) find(m []byte) (n int64, isEvent bool) {
	if at := s.at; at+markerBytes <= len(m) {
		if n, isEvent = numberAt(m[at : at+markerBytes]); isEvent {
			return n, true
		}
	}
	return s.search(m)
}

// search looks for the marker everywhere and learns where it is.
func (s *shape) search(m []byte) (n int64, isEvent bool) {
	i := bytes.Index(m, marker)
	if i < 0 {
		return 0, false
	}
	if i+markerBytes > len(m) {
		return noNumber, true
	}
	s.at = i
	return numberAt(m[i : i+markerBytes])
}

// scan searches a fragmented text for the marker, keeping only the last bytes.
type scan struct {
	number int64 // the event's number once isEvent, noNumber if damaged
	tail   [markerBytes - 1]byte
	kept   uint8 // bytes in tail
	event  bool
}

// feed takes the next piece of the text. m is borrowed until return.
func (s *scan) feed(m []byte) {
	if s.event || len(m) == 0 {
		return
	}
	if s.kept > 0 {
		var seam [2*markerBytes - 2]byte
		n := copy(seam[:], s.tail[:s.kept])
		n += copy(seam[n:], m[:min(len(m), markerBytes-1)])
		s.look(seam[:n])
		if s.event {
			return
		}
	}
	s.look(m)
	if s.event {
		return
	}
	s.keep(m)
}

// feedPacked takes the next piece of a text with any number of events, and
// reports each marker that ends in it.
func (s *scan) feedPacked(m []byte, out *found) {
	var seam [2*markerBytes - 2]byte // neither half can hold a whole marker
	n := copy(seam[:], s.tail[:s.kept])
	n += copy(seam[n:], m[:min(len(m), markerBytes-1)])
	out.markers(seam[:n])
	out.markers(m)
	s.keep(m)
}

// markers counts each whole marker in text as an event.
func (f *found) markers(text []byte) {
	for spaced := false; ; {
		i := f.gap
		if !spaced || !bytes.HasPrefix(text[min(i, len(text)):], marker) {
			i = bytes.Index(text, marker)
		}
		if i < 0 || i+markerBytes > len(text) {
			return
		}
		if spaced && i <= maxGap {
			f.gap = i
		}
		n, isEvent := numberAt(text[i:])
		f.message(n, isEvent)
		skip := markerBytes
		if f.spacing != nil && n != noNumber {
			skip = max(skip, f.spacing(n))
		}
		spaced = skip > maxGap
		text = text[min(i+skip, len(text)):]
	}
}

// keep remembers the end of the text, which may begin a marker.
func (s *scan) keep(m []byte) {
	if len(m) >= len(s.tail) {
		s.kept = uint8(copy(s.tail[:], m[len(m)-len(s.tail):]))
		return
	}
	if over := int(s.kept) + len(m) - len(s.tail); over > 0 {
		s.kept = uint8(copy(s.tail[:], s.tail[over:s.kept]))
	}
	s.kept += uint8(copy(s.tail[s.kept:], m))
}

// look searches text for a whole marker.
func (s *scan) look(text []byte) {
	if i := bytes.Index(text, marker); i >= 0 && i+markerBytes <= len(text) {
		s.number, s.event = numberAt(text[i : i+markerBytes])
	}
}

// end returns the result and resets the scan for the next text.
func (s *scan) end() (n int64, isEvent bool) {
	n, isEvent = s.number, s.event
	if !isEvent && s.kept > 0 && bytes.Contains(s.tail[:s.kept], marker) {
		n, isEvent = noNumber, true
	}
	s.kept, s.event = 0, false
	return n, isEvent
}
