package sse

import (
	"bytes"
	"errors"
)

// Default Decoder limits, well above the largest event that a relay accepts by
// default.
const (
	DefaultMaxLineBytes  = 16 << 20
	DefaultMaxEventBytes = 32 << 20
)

// Errors from Decoder.Feed. They are permanent.
var (
	ErrLineTooLong  = errors.New("sse: line is longer than the limit")
	ErrEventTooLong = errors.New("sse: event is longer than the limit")
)

// Kind says what an Item is.
type Kind uint8

// The kinds of items.
const (
	KindEvent   Kind = iota + 1 // a dispatched event
	KindComment                 // a comment line
	KindRetry                   // a new reconnection time
)

// Item is a decoded event, comment or retry time. Its slices are borrowed until
// the callback returns.
type Item struct {
	Kind Kind
	// Type is the event's type, "message" if the stream named none.
	Type []byte
	// Data is an event's data lines joined by LF, or a comment's text after the
	// colon and one space.
	Data []byte
	// ID is the stream's last event id at this event, which is sticky; IDSet
	// reports whether the event's own block set it.
	ID    []byte
	IDSet bool
	// RetryMillis is the time of a KindRetry in milliseconds.
	RetryMillis int64
}

// Decoder parses a stream on the client side, following WHATWG HTML, section
// 9.2.6, except that invalid UTF-8 is passed through. Lines end with LF, CR or
// CRLF and are processed at the first terminator byte. The zero value is ready
// to use.
type Decoder struct {
	// MaxLineBytes limits a line, excluding its terminator. MaxEventBytes limits
	// an event's type, id and data together, counting one extra byte per data
	// line. Zero or less means the default. Set them before the first Feed.
	MaxLineBytes  int
	MaxEventBytes int

	line    []byte // incomplete line
	started bool   // the byte order mark, if any, has been passed
	afterCR bool   // the last line ended with CR: a LF belongs to it

	typ     []byte
	data    []byte // data lines, each followed by LF
	id      []byte // id field of the open block or of an earlier one
	lastID  []byte // id at the last dispatch
	idSet   bool
	failed  error
	deliver func(Item) error // only during Feed
}

// LastEventID returns what a client sends as Last-Event-ID when it reconnects,
// empty if it sends none. It is borrowed until the next Feed.
func (d *Decoder) LastEventID() []byte { return d.lastID }

// Feed consumes all of in, which is borrowed until return, and calls deliver
// for each completed item in order. It fails permanently with ErrLineTooLong,
// ErrEventTooLong or deliver's error. An incomplete item is buffered, and is
// never delivered if the stream ends there.
func (d *Decoder) Feed(in []byte, deliver func(Item) error) error {
	if d.failed == nil {
		d.deliver = deliver
		d.failed = d.feed(in)
		d.deliver = nil
	}
	return d.failed
}

func (d *Decoder) feed(in []byte) error {
	// Cache the position of the next LF. Searching once per line would be
	// quadratic if lines end with CR.
	lf := bytes.IndexByte(in, '\n')
	for start := 0; start < len(in); {
		if d.afterCR {
			d.afterCR = false
			if in[start] == '\n' {
				start++
				lf = nextLF(in, start, lf)
				continue
			}
		}
		end := len(in)
		if lf >= 0 {
			end = lf
		}
		if cr := bytes.IndexByte(in[start:end], '\r'); cr >= 0 {
			end = start + cr
		}
		if len(d.line)+end-start > d.maxLine() {
			return ErrLineTooLong
		}
		if end == len(in) {
			d.line = append(d.line, in[start:]...)
			return nil
		}
		d.afterCR = in[end] == '\r'
		if err := d.endLine(in[start:end]); err != nil {
			return err
		}
		start = end + 1
		lf = nextLF(in, start, lf)
	}
	return nil
}

// nextLF returns the first LF at or after start, given the one found last.
func nextLF(in []byte, start, lf int) int {
	if lf < 0 || lf >= start {
		return lf
	}
	if i := bytes.IndexByte(in[start:], '\n'); i >= 0 {
		return start + i
	}
	return -1
}

// endLine processes the line that ends with rest.
func (d *Decoder) endLine(rest []byte) error {
	line := rest
	if len(d.line) > 0 {
		d.line = append(d.line, rest...)
		line, d.line = d.line, d.line[:0]
	}
	if !d.started {
		d.started = true
		line = bytes.TrimPrefix(line, []byte("\ufeff"))
	}
	switch {
	case len(line) == 0:
		return d.dispatch()
	case line[0] == ':':
		return d.deliver(Item{Kind: KindComment, Data: bytes.TrimPrefix(line[1:], []byte(" "))})
	}
	name, value, _ := bytes.Cut(line, []byte(":"))
	return d.field(name, bytes.TrimPrefix(value, []byte(" ")))
}

// field processes one field; unknown ones are ignored.
func (d *Decoder) field(name, value []byte) error {
	switch string(name) {
	case "retry":
		if millis, ok := parseDigits(value); ok {
			return d.deliver(Item{Kind: KindRetry, RetryMillis: millis})
		}
		return nil
	case "event", "data", "id":
		if len(d.typ)+len(d.data)+len(d.id)+len(value)+1 > d.maxEvent() {
			return ErrEventTooLong
		}
	}
	switch string(name) {
	case "event":
		d.typ = append(d.typ[:0], value...)
	case "data":
		d.data = append(append(d.data, value...), '\n')
	case "id":
		if bytes.IndexByte(value, 0) < 0 {
			d.id, d.idSet = append(d.id[:0], value...), true
		}
	}
	return nil
}

// dispatch ends the block and delivers an event if it had data.
func (d *Decoder) dispatch() error {
	d.lastID = append(d.lastID[:0], d.id...)
	if len(d.typ) == 0 {
		d.typ = append(d.typ, "message"...)
	}
	item := Item{Kind: KindEvent, Type: d.typ, ID: d.lastID, IDSet: d.idSet}
	data := d.data
	d.typ = d.typ[:0]
	d.data = d.data[:0]
	d.idSet = false
	if len(data) == 0 {
		return nil
	}
	item.Data = data[:len(data)-1]
	return d.deliver(item)
}

func (d *Decoder) maxLine() int {
	if d.MaxLineBytes <= 0 {
		return DefaultMaxLineBytes
	}
	return d.MaxLineBytes
}

func (d *Decoder) maxEvent() int {
	if d.MaxEventBytes <= 0 {
		return DefaultMaxEventBytes
	}
	return d.MaxEventBytes
}
