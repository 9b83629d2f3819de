package publish

import (
	"github.com/sluice-relay/sluice/internal/client"
)

// lineError is an error frame and the line of its sub-batch that it refuses.
type lineError struct {
	*message
	line int // index in the batch, or noLine
}

// noLine marks an error that names no line of its sub-batch.
const noLine = -1

// settle completes the sub-batches that a pong confirms, up to the first line that
// is refused for now (PUBLISH-4).
func (s *stream) settle(r settled) error {
	if onCursor := s.o.Socket.OnCursor; onCursor != nil && r.cursor != "" {
		onCursor(r.cursor)
	}
	for {
		confirmed, ok := s.window.Confirm(r.ping, r.at)
		if !ok {
			break
		}
		f := confirmed.Data
		s.outage.over()
		if s.isIdle() {
			s.o.Patience.confirmed(r.at.Sub(confirmed.Sent))
		}
		errs := s.match(f, r.errors)
		r.errors = nil
		if first, found := firstTemporary(errs); found {
			rest := f
			rest.from = first.line
			s.goBack(rest, first.message)
			f.to = first.line
		}
		if f.from == f.to {
			continue
		}
		s.limit.outage.over()
		if f.claim {
			continue
		}
		err := s.count(f, errs)
		s.advance(f)
		if err != nil {
			return err
		}
	}
	if s.isIdle() {
		s.oneByOne = false
	}
	return nil
}

// match finds the line of each error by its id. Lines may share an id; their errors
// arrive in line order.
func (s *stream) match(f subBatch, frames []*message) []lineError {
	if len(frames) == 0 {
		return nil
	}
	lines := map[string][]int{}
	for i := f.from; i < f.to; i++ {
		if s.scanner.Scan(f.batch.text(i)) == nil {
			if id, ok := s.scanner.StringMember("id"); ok {
				lines[id] = append(lines[id], i)
			}
		}
	}
	errs := make([]lineError, len(frames))
	for i, m := range frames {
		errs[i] = lineError{m, noLine}
		if at := lines[m.cause()]; len(at) > 0 {
			errs[i].line = at[0]
			lines[m.cause()] = at[1:]
		}
	}
	return errs
}

// firstTemporary returns the temporary refusal of the earliest line.
func firstTemporary(errs []lineError) (first lineError, found bool) {
	for _, e := range errs {
		if e.line != noLine && e.isTemporary() && (!found || e.line < first.line) {
			first, found = e, true
		}
	}
	return first, found
}

// count counts the lines of a confirmed sub-batch and reports the refused ones. It
// skips the errors of later lines, which are sent again.
func (s *stream) count(f subBatch, errs []lineError) error {
	var strict error
	refused := map[int]bool{}
	for _, e := range errs {
		r := Refusal{Reason: e.why()}
		switch {
		case e.line >= f.to:
			continue
		case e.line != noLine:
			r = f.batch.refusal(e.line, r.Reason)
			refused[e.line] = true
		case e.cause() != "":
			// A late error for an undeliverable command (R397), whose line was already
			// counted as accepted.
			r.Reason += " (id " + client.Clean(e.cause()) + ")"
			s.stats.Events--
		}
		s.refuse(r)
		if on := s.o.Socket.OnUnauthorized; on != nil && e.Code == "unauthorized" {
			on(e.cause())
		}
		if strict == nil {
			strict = s.strict(r)
		}
	}
	for i := f.from; i < f.to; i++ {
		if refused[i] {
			continue
		}
		text := f.batch.text(i)
		s.stats.Events++
		s.stats.Bytes += int64(len(text) + 1)
		switch l := f.batch.lines[i]; {
		case l.session == "", s.o.Socket.Claims != nil:
		case s.releases(l):
			s.claims.remove(l.session)
		default:
			s.claims.add(l.session, text)
		}
	}
	return strict
}

// advance reports a sub-batch whose lines are accepted or refused. It does not wait
// for the whole batch's end, which a rate limit may put minutes away.
func (s *stream) advance(f subBatch) {
	s.tooLongCloses = 0
	s.settledBytes = max(s.settledBytes, f.batch.offset+int64(f.batch.lines[f.to-1].end))
	if f.to == len(f.batch.lines) {
		s.finish(f.batch)
	} else {
		s.reportSettled(f.batch.lines[:f.to])
	}
}
