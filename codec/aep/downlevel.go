package aep

import (
	"bytes"
	"strconv"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Downlevel appends the event in text at level to (LevelNone or LevelMetadata,
// or its own level if that is lower) to dst. Unlike AppendDownlevel it admits
// the event first, and returns the error of Scan or Event if it is not valid.
// Text is borrowed until return. Any goroutine.
func Downlevel(dst, text []byte, to Level) ([]byte, error) {
	e, err := parseEvent(text)
	if err != nil {
		return dst, err
	}
	return e.AppendDownlevel(dst, to), nil
}

// parseEvent returns the event in text, or the error of Scan or Event.
func parseEvent(text []byte) (*Event, error) {
	var s Scanner
	if err := s.Scan(text); err != nil {
		return nil, err
	}
	return s.Event()
}

// AppendDownlevel appends a copy of the event reduced to level to, which is
// LevelNone or LevelMetadata. It sets `capture`, removes (R243, R245) or prunes
// (R246 to R251) `data`, and keeps all other values verbatim (R196). It never
// raises the level (R252) and never fails: payload members of an unexpected
// shape are dropped (R253). Inserted labels can make the copy longer than the
// original, by at most 20 bytes plus the id per element. Any goroutine; the
// caller owns dst.
func (e *Event) AppendDownlevel(dst []byte, to Level) []byte {
	dst, _ = e.downlevel(dst, to)
	return dst
}

// downlevel is AppendDownlevel, and also reports whether it has removed or
// replaced any part of the payload.
func (e *Event) downlevel(dst []byte, to Level) (_ []byte, lostContent bool) {
	to = min(to, e.Capture(), LevelMetadata)
	d := downleveler{event: e}
	if to == LevelMetadata {
		d.table = captureFields[e.Type()]
	}
	dst = d.appendEvent(dst, to)
	return dst, d.lostContent
}

// downleveler is the state for down-leveling one event. It recurses no deeper
// than the table's longest path; deeper values are copied or skipped whole.
type downleveler struct {
	event       *Event
	table       *fieldTable // nil if data is to be removed whole
	data        []byte      // raw payload
	promptDone  bool
	lostContent bool
}

func (d *downleveler) appendEvent(dst []byte, to Level) []byte {
	dst = append(dst, '{')
	start := len(dst)
	captureDone := false
	var kept memberRun
	text := d.event.Text()
	for m := rawjson.MembersOf(text); m.Next(); {
		isCapture := rawEqual(m.RawName, "capture")
		if !isCapture && !rawEqual(m.RawName, "data") {
			kept.keep(&m)
			continue
		}
		dst = kept.flush(dst, text, start)
		switch {
		case isCapture:
			dst = appendCapture(dst, start, to)
			captureDone = true
		case d.table != nil:
			dst = appendName(dst, start, m.RawName)
			d.data = m.Value
			dst = d.appendObject(dst, m.Value, d.table.root(), 0)
		default:
			members := rawjson.MembersOf(m.Value)
			d.lostContent = members.Next()
		}
	}
	dst = kept.flush(dst, text, start)
	if !captureDone {
		dst = appendCapture(dst, start, to)
	}
	return append(dst, '}')
}

func appendCapture(dst []byte, start int, to Level) []byte {
	dst = appendName(dst, start, []byte(`"capture"`))
	dst = append(dst, '"')
	dst = append(dst, to.String()...)
	return append(dst, '"')
}

// appendName appends a raw name and a colon, after a comma unless it is the
// first member; start is where the members of the object begin.
func appendName(dst []byte, start int, name []byte) []byte {
	if len(dst) > start {
		dst = append(dst, ',')
	}
	dst = append(dst, name...)
	return append(dst, ':')
}

// appendObject appends a raw object pruned by the rules of r; index is its
// 1-based index if it is an element of an array.
func (d *downleveler) appendObject(dst, raw []byte, r fieldRange, index int) []byte {
	dst = append(dst, '{')
	start := len(dst)
	// Write exactly one label, whether or not the input has one (R250).
	label := r.length > 0 && r.step(".", "label").rule() == fieldLabel
	var scratch [64]byte
	var kept memberRun
	for m := rawjson.MembersOf(raw); m.Next(); {
		name := m.Name()
		if bytes.IndexByte(name, '\\') >= 0 {
			name = rawjson.AppendUnescaped(scratch[:0], name)
		}
		child := r.member(viewString(name))
		if child.plain() {
			kept.keep(&m)
			continue
		}
		dst = kept.flush(dst, raw, start)
		switch {
		case label && child.rule() == fieldLabel && string(name) == "label":
			dst = appendName(dst, start, m.RawName)
			at := len(dst)
			dst = appendLabel(dst, raw, index)
			d.noteReplaced(m.Value, dst[at:])
			label = false
		case d.keeps(child, m.Value):
			dst = appendName(dst, start, m.RawName)
			dst = d.appendValue(dst, m.Value, child)
		default:
			d.lostContent = true
		}
	}
	dst = kept.flush(dst, raw, start)
	if label {
		dst = appendLabel(appendName(dst, start, []byte(`"label"`)), raw, index)
	}
	return append(dst, '}')
}

// keeps reports whether a member or element is kept. Its level must allow it,
// and it must have the shape that the table expects, or the parts to remove
// could not be found (R246 to R248).
func (d *downleveler) keeps(r fieldRange, value []byte) bool {
	switch r.rule() {
	case fieldDrop, fieldLabel:
		// A label that gets here is a duplicate, or matches only as a joined path.
		return false
	case fieldPrompt:
		// Drop duplicate prompts: each would expand to the whole sentence.
		return kindOf(value) == '"' && !d.promptDone
	case fieldNumbers:
		return kindOf(value) == '{'
	}
	object, array := r.below()
	if !object && !array {
		return r.rule() == fieldKeep
	}
	return (!object || kindOf(value) == '{') && (!array || kindOf(value) == '[')
}

func (d *downleveler) appendValue(dst, value []byte, r fieldRange) []byte {
	switch r.rule() {
	case fieldPrompt:
		d.promptDone = true
		at := len(dst)
		dst = d.appendPrompt(dst)
		d.noteReplaced(value, dst[at:])
		return dst
	case fieldNumbers:
		return d.appendMembersIf(dst, value, isNumberOrBoolean) // R251
	}
	switch object, array := r.below(); {
	case object:
		return d.appendObject(dst, value, r, 1)
	case array:
		return d.appendArray(dst, value, r.element())
	}
	return append(dst, value...)
}

// noteReplaced notes a raw value as content, unless it equals its stand-in.
func (d *downleveler) noteReplaced(value, standIn []byte) {
	if !bytes.Equal(value, standIn) {
		d.lostContent = true
	}
}

// appendArray appends a raw array; r is the range of its elements.
func (d *downleveler) appendArray(dst, raw []byte, r fieldRange) []byte {
	dst = append(dst, '[')
	index := 0 // counts kept elements only, so down-leveling is idempotent
	for e := rawjson.ElementsOf(raw); e.Next(); {
		if !d.keeps(r, e.Value) {
			d.lostContent = true
			continue
		}
		if index > 0 {
			dst = append(dst, ',')
		}
		index++
		if object, _ := r.below(); object {
			dst = d.appendObject(dst, e.Value, r, index)
		} else {
			dst = d.appendValue(dst, e.Value, r)
		}
	}
	return append(dst, ']')
}

// appendPrompt appends the generated sentence that replaces a prompt (R249).
func (d *downleveler) appendPrompt(dst []byte) []byte {
	dst = rawjson.AppendQuoted(dst, d.event.Agent())
	dst = append(dst[:len(dst)-1], " requests "...)
	if kind := memberOf(d.data, "kind"); kindOf(kind) == '"' {
		dst = append(dst, inner(kind)...)
	} else {
		dst = append(dst, "attention"...)
	}
	if subject, ok := d.event.Subject(); ok {
		dst = append(dst, ": "...)
		quote := len(dst)
		dst = rawjson.AppendQuoted(dst, subject)
		dst = append(dst[:quote], dst[quote+1:]...)
		return dst
	}
	return append(dst, '"')
}

// appendLabel appends the label of an element: its id if that is a string or a
// number, as spelled, else its 1-based index (R250).
func appendLabel(dst, element []byte, index int) []byte {
	id := memberOf(element, "id")
	switch {
	case kindOf(id) == '"':
		return append(dst, id...)
	case isNumber(id):
		dst = append(append(dst, '"'), id...)
	default:
		dst = strconv.AppendInt(append(dst, '"'), int64(index), 10)
	}
	return append(dst, '"')
}

func isBoolean(raw []byte) bool         { return kindOf(raw) == 't' || kindOf(raw) == 'f' }
func isNumberOrBoolean(raw []byte) bool { return isBoolean(raw) || isNumber(raw) }

// appendMembersIf appends the members of a raw object whose value keep accepts.
func (d *downleveler) appendMembersIf(dst, raw []byte, keep func(value []byte) bool) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for m := rawjson.MembersOf(raw); m.Next(); {
		if keep(m.Value) {
			dst = appendName(dst, start, m.RawName)
			dst = append(dst, m.Value...)
		} else {
			d.lostContent = true
		}
	}
	return append(dst, '}')
}
