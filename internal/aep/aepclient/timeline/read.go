package timeline

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/input"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// MaxLineBytes bounds a line of a file: what a relay takes in one body by
// default (AEP_MAX_BODY).
const MaxLineBytes = 16 << 20

// maxOthers bounds the names kept of other sessions.
const maxOthers = 1000

// ErrLineTooLong is the error of a line over MaxLineBytes.
var ErrLineTooLong = fmt.Errorf("line is longer than %d bytes (fixed limit)", MaxLineBytes)

// Read says what Builder.Read has found beside the session's own events.
type Read struct {
	// Bad counts the lines that are not JSON objects. FirstBad is the first one's
	// number, from 1.
	Bad, FirstBad int
	// Warning describes the first event that may be shown wrongly, if any.
	Warning string
	// Others has the names of other sessions in the file, sorted, at most
	// 1,000.
	Others []string
}

// Read adds a file's events, in any format that package input reads, and skips
// other sessions. Events before an error are kept.
func (b *Builder) Read(r io.Reader) (found Read, err error) {
	in := input.NewReader(r, MaxLineBytes)
	others := map[string]struct{}{}
	for {
		rec, err := nextRecord(in)
		if errors.Is(err, io.EOF) {
			found.Others = slices.Sorted(maps.Keys(others))
			return found, nil
		}
		if err != nil {
			return found, err
		}
		e, ok := render.Parse(rec.Text)
		if ok && found.Warning == "" && (e.Time.IsZero() || !e.HasSeq) {
			found.Warning = warning(rec)
		}
		switch {
		case !ok:
			found.Bad++
			if found.FirstBad == 0 {
				found.FirstBad = int(rec.Line)
			}
		case e.Session != "" && !b.add(e) && len(others) < maxOthers:
			others[keep(e.Session)] = struct{}{}
		}
	}
}

// warning says why an event has no usable time or seq, or "" if it needs no seq.
func warning(rec input.Record) string {
	var s aep.Scanner
	err := s.Scan(rec.Text)
	if err == nil {
		_, err = s.Event()
	}
	text := input.TimeWarning(rec.Text)
	if err != nil {
		text = rec.Explain(input.AEP, err.Error())
	}
	if text == "" {
		return ""
	}
	return fmt.Sprintf("line %d: %s", rec.Line, text)
}

// nextRecord returns the next record, or an error that names the line.
func nextRecord(in *input.Reader) (input.Record, error) {
	rec, err := in.Next()
	switch _, located := errors.AsType[*input.FormatError](err); {
	case err != nil && !located:
		err = fmt.Errorf("line %d: %w", in.Line(), err)
	case errors.Is(rec.Err, input.ErrTooLong):
		err = fmt.Errorf("line %d: %w", rec.Line, ErrLineTooLong)
	}
	return rec, err
}
