package input

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// buffered returns the unconsumed bytes, and reads only if there are none.
func (r *Reader) buffered() ([]byte, error) {
	if _, err := r.in.Peek(1); err != nil {
		return nil, err
	}
	return r.in.Peek(r.in.Buffered())
}

// consume advances past p, which is the start of the buffered bytes.
func (r *Reader) consume(p []byte) {
	r.line, r.column = Record{Raw: p, Line: r.line, Column: r.column}.Position(len(p))
	_, _ = r.in.Discard(len(p)) // cannot fail for buffered bytes
}

// skipSpace returns the next byte that is not white space, without consuming it.
// It also skips byte order marks, which concatenated files have in the middle.
func (r *Reader) skipSpace() (byte, error) {
	for {
		p, err := r.buffered()
		if err != nil {
			return 0, err
		}
		if n := rawjson.SkipSpace(p, 0); n > 0 {
			r.consume(p[:n])
			continue
		}
		c := p[0]
		if c != byteOrderMark[0] {
			return c, nil
		}
		if p, _ = r.in.Peek(len(byteOrderMark)); string(p) != byteOrderMark {
			return c, nil
		}
		_, _ = r.in.Discard(len(p))
		r.decoder.marked = true
	}
}

// readLine returns the next line that is not blank.
func (r *Reader) readLine() (rec Record, err error) {
	if r.unread != nil {
		rec, r.unread = *r.unread, nil
		return rec, nil
	}
	if _, err := r.skipSpace(); err != nil {
		return rec, err
	}
	rec.Line, rec.Column = r.line, r.column
	text, err := r.in.ReadSlice('\n')
	size := len(trimRight(text))
	if err == bufio.ErrBufferFull {
		r.piece = r.keep(r.piece[:0], text)
		for read := len(text); err == bufio.ErrBufferFull; read += len(text) {
			text, err = r.in.ReadSlice('\n')
			if n := len(trimRight(text)); n > 0 {
				size = read + n
			}
			r.piece = r.keep(r.piece, text)
		}
		text = r.piece
	}
	if err == nil {
		r.line, r.column = r.line+1, 1
	} else if err != io.EOF && !json.Valid(text) {
		return rec, err // the error cut the line short
	}
	if size > r.maxBytes {
		return rec.tooLong(), nil
	}
	rec.Text, rec.Raw = text[:size], text[:size]
	return rec, nil
}

// keep appends p to dst, up to one byte more than the limit (INPUT-3).
func (r *Reader) keep(dst, p []byte) []byte {
	if room := r.maxBytes - len(dst); len(p) > room {
		p = p[:room+1]
	}
	return append(dst, p...)
}

// pad keeps n copies of c.
func (r *Reader) pad(dst []byte, c byte, n int) []byte {
	return r.keep(dst, bytes.Repeat([]byte{c}, min(n, r.maxBytes)))
}

func trimRight(p []byte) []byte {
	for len(p) > 0 && rawjson.IsSpace(p[len(p)-1]) {
		p = p[:len(p)-1]
	}
	return p
}
