package firehoseclient

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/sluice-relay/sluice/codec/dagcbor"
	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

// Input errors.
var (
	// ErrCut means that an input ends inside a frame.
	ErrCut = errors.New("the input ends inside a frame")
	// ErrTooLong means that a frame exceeds the limit, or that the input is not
	// frames.
	ErrTooLong = errors.New("frame is longer than " + strconv.Itoa(firehose.MaxFrameBytes) + " bytes (fixed limit)")
	// ErrNotFrame means that a header or body is not a map (F9, F14).
	ErrNotFrame = firehose.ErrNotFrame
)

// Place is a frame's location in its input.
type Place struct {
	Frame  int64 // counted from 1
	Offset int64 // bytes before it
	Line   int64 // counted from 1; 0 if the input has no lines
}

// String returns the place in words.
func (p Place) String() string {
	if p.Line > 0 {
		return fmt.Sprintf("line %d", p.Line)
	}
	return fmt.Sprintf("frame %d at byte %d", p.Frame, p.Offset)
}

// InputError is an error with the location of its frame.
type InputError struct {
	Place Place
	Err   error // ErrCut, ErrTooLong, ErrNotFrame, a dagcbor.SyntaxError or a read error
}

func (e *InputError) Error() string { return fmt.Sprintf("%v: %v", e.Place, e.Err) }

// Unwrap returns the fault.
func (e *InputError) Unwrap() error { return e.Err }

// Frames gives the frames of an input one by one.
type Frames interface {
	// Next returns the next frame, valid until the next call, and its location.
	// The error is io.EOF or an InputError, and later calls repeat it.
	Next() ([]byte, Place, error)
}

// A read always has room for leastRead bytes, and for readBytes after the
// buffer was compacted or grown.
const (
	readBytes = 64 << 10
	leastRead = 16 << 10
)

// Splitter splits concatenated frames: header, body, header, body. It buffers
// one frame plus one read. One goroutine uses it.
type Splitter struct {
	r     io.Reader
	buf   []byte // buf[start:] is not yet consumed
	start int
	place Place // of buf[start]
	scan  dagcbor.Scanner
	end   error // read error
	err   error // sticky error of Next
}

// NewSplitter returns a splitter that reads from r.
func NewSplitter(r io.Reader) *Splitter { return &Splitter{r: r, place: Place{Frame: 1}} }

// Next implements [Frames].
func (s *Splitter) Next() ([]byte, Place, error) {
	if s.err != nil {
		return nil, s.place, s.err
	}
	n, err := s.frame()
	if err != nil {
		if !errors.Is(err, io.EOF) {
			err = &InputError{Place: s.place, Err: err}
		}
		s.err = err
		return nil, s.place, err
	}
	frame, place := s.buf[s.start:s.start+n:s.start+n], s.place
	s.start += n
	s.place.Frame++
	s.place.Offset += int64(n)
	return frame, place, nil
}

// frame reads until a frame is whole, and returns its length.
func (s *Splitter) frame() (int, error) {
	for {
		b := s.buf[s.start:]
		if len(b) > 0 {
			n, err := firehose.FrameLength(&s.scan, b)
			switch {
			case err == nil && n > firehose.MaxFrameBytes:
				return 0, ErrTooLong
			case err == nil || !errors.Is(err, dagcbor.ErrTruncated):
				return n, err
			case len(b) > firehose.MaxFrameBytes:
				return 0, ErrTooLong
			}
		}
		switch {
		case s.end == io.EOF && len(b) > 0:
			return 0, ErrCut
		case s.end != nil:
			return 0, s.end
		}
		s.fill()
	}
}

// fill reads once. If space is short it first frees at least half the buffer,
// so that data is rarely moved.
func (s *Splitter) fill() {
	if cap(s.buf)-len(s.buf) < leastRead {
		size := max(cap(s.buf), 2*readBytes)
		if held := len(s.buf) - s.start; held > size/2 {
			size = min(2*size, firehose.MaxFrameBytes+2*readBytes)
		}
		if size > cap(s.buf) {
			s.buf = append(make([]byte, 0, size), s.buf[s.start:]...)
		} else {
			s.buf = s.buf[:copy(s.buf, s.buf[s.start:])]
		}
		s.start = 0
	}
	for range 100 { // a reader may return nothing, but not for ever
		n, err := s.r.Read(s.buf[len(s.buf):cap(s.buf)])
		s.buf = s.buf[:len(s.buf)+n]
		s.end = err
		if n > 0 || err != nil {
			return
		}
	}
	s.end = io.ErrNoProgress
}

// Lines reads one hexadecimal frame per line and skips empty lines. It buffers
// one line. One goroutine uses it.
type Lines struct {
	in    *bufio.Scanner
	place Place
	scan  dagcbor.Scanner
	err   error
}

// NewLines returns a reader of the lines of r.
func NewLines(r io.Reader) *Lines {
	in := bufio.NewScanner(r)
	in.Buffer(nil, 2*firehose.MaxFrameBytes+64) // room for white space and the newline
	return &Lines{in: in}
}

// Next implements [Frames].
func (l *Lines) Next() ([]byte, Place, error) {
	if l.err != nil {
		return nil, l.place, l.err
	}
	frame, err := l.next()
	if err != nil {
		if !errors.Is(err, io.EOF) {
			err = &InputError{Place: l.place, Err: err}
		}
		l.err = err
		return nil, l.place, err
	}
	return frame, l.place, nil
}

func (l *Lines) next() ([]byte, error) {
	for {
		l.place.Line++
		if !l.in.Scan() {
			err := l.in.Err()
			switch {
			case err == nil:
				return nil, io.EOF
			case errors.Is(err, bufio.ErrTooLong):
				return nil, ErrTooLong
			}
			return nil, err
		}
		line := bytes.TrimSpace(l.in.Bytes())
		if len(line) == 0 {
			continue
		}
		l.place.Frame++
		n, err := hex.Decode(line, line) // safe in place: writing trails reading
		if err != nil {
			return nil, errors.New("not hexadecimal: " + client.Clean(err.Error()))
		}
		frame := line[:n]
		end, err := firehose.FrameLength(&l.scan, frame)
		switch {
		case errors.Is(err, dagcbor.ErrTruncated):
			return nil, ErrCut
		case err == nil && end != n:
			err = &dagcbor.SyntaxError{Offset: end, Err: dagcbor.ErrTrailing}
		case err == nil && n > firehose.MaxFrameBytes:
			err = ErrTooLong
		}
		return frame, err
	}
}
