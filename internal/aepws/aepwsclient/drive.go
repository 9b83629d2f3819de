package aepwsclient

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/input"
)

// drive is the publisher's loop for one connection.
func (p *publisher) drive(ctx context.Context) (done bool, err error) {
	tick := time.NewTicker(min(p.o.ackWait/4, time.Second))
	defer tick.Stop()
	for {
		p.window.Expire(time.Now())
		p.s.wire.SetWindow(p.window.Limit())
		if err := p.sendQueued(); err != nil {
			return false, p.s.broken(err)
		}
		if len(p.queue)+len(p.out) == 0 {
			p.oneAtATime = false
			p.patience.Reset()
			if p.drained {
				return true, nil
			}
		}
		lines, stop := p.lines, p.o.Stop
		if p.drained {
			stop = nil
		}
		if len(p.queue) > 0 || p.drained || !p.room(0) {
			lines = nil
		}
		var later <-chan time.Time
		if wait := time.Until(p.later); wait > 0 && len(p.queue) > 0 {
			later = time.After(wait)
		}
		select {
		case group, open := <-lines:
			p.acceptGroup(group, open)
		case <-stop:
			p.drained = true
		case <-p.s.box.Ready:
			list, ended, err := p.s.take()
			for _, m := range list {
				if err := p.handle(m); err != nil {
					return false, err
				}
			}
			if ended {
				return false, err
			}
		case <-later:
		case <-tick.C:
			if p.isStalled() {
				p.patience.RunOut()
				return false, errNoMark
			}
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// isStalled reports whether lines are in flight, and the relay has neither answered nor received
// any for too long. After a write that has blocked, answers may be waiting to be handled.
func (p *publisher) isStalled() bool {
	limit := p.patience.Limit(p.o.ackWait)
	isQuiet := time.Since(p.heard) > limit && !p.s.hasAdvancedWithin(limit)
	return len(p.out) > 0 && isQuiet && len(p.s.box.Ready) == 0
}

// room reports whether the window has room for a line of n bytes.
func (p *publisher) room(n int) bool {
	switch {
	case len(p.out) == 0:
		return true
	case p.oneAtATime:
		return false
	}
	return p.bytes < p.window.Limit() && len(p.out) < windowLines && p.bytes+n <= windowBytes
}

// sendQueued sends as many queued lines as are allowed.
func (p *publisher) sendQueued() error {
	for {
		texts := p.launch()
		if len(texts) == 0 {
			return nil
		}
		if err := p.s.write(texts...); err != nil {
			return err
		}
	}
}

// launch takes the lines of the next write from the queue, and counts them as sent.
func (p *publisher) launch() (texts [][]byte) {
	for size := 0; len(p.queue) > 0 && size < markBytes; {
		f := p.queue[0]
		noRoom := (f.needsAck || p.oneAtATime) && !p.room(len(f.text))
		if noRoom || p.ids[f.id] || time.Now().Before(p.later) {
			break
		}
		p.queue[0] = nil
		p.queue = p.queue[1:]
		if limit := p.s.maxBytes; limit > 0 && int64(len(f.text)) > limit {
			p.refuse(f, fmt.Sprintf("longer than the %d bytes that the relay takes (AEPWS_MAX_MESSAGE_BYTES)", limit))
			continue
		}
		if !f.sent.IsZero() {
			p.stats.Retries++
		} else {
			p.stats.Bytes += int64(len(f.text))
		}
		f.sent = time.Now()
		if f.needsAck {
			if len(p.out) == 0 {
				p.heard = time.Now()
			}
			p.out, p.bytes = append(p.out, f), p.bytes+len(f.text)
			p.ids[f.id] = true
		} else {
			p.stats.BestEffort++
			p.unsure++
			p.remember(f)
		}
		texts = append(texts, f.text)
		size += len(f.text)
	}
	return texts
}

// remember records the line number of a best_effort event, in case it is
// rejected.
func (p *publisher) remember(f *pendingLine) {
	if len(p.order) == recentLines {
		delete(p.recent, p.order[0])
		p.order = p.order[1:]
	}
	p.order = append(p.order, f.id)
	p.recent[f.id] = f.line
}

// acceptGroup takes what was received from p.lines.
func (p *publisher) acceptGroup(group []line, open bool) {
	if !open {
		p.drained = true
	}
	for _, l := range group {
		p.accept(l)
	}
}

// accept takes a line of the input.
func (p *publisher) accept(l line) {
	switch {
	case l.err != nil:
		p.drained, p.input = true, l.err
		return
	case l.Err == input.ErrTooLong:
		p.refuse(&pendingLine{line: l.Line}, fmt.Sprintf("longer than %d bytes (fixed limit)", maxLineBytes))
		return
	}
	text, id, needsAck, err := p.filler.fill(l.Text, time.Now())
	if err != nil {
		p.refuse(&pendingLine{line: l.Line}, l.Explain(input.AEPWS, client.Clean(err.Error())))
		return
	}
	p.queue = append(p.queue, &pendingLine{line: l.Line, id: id, text: text, needsAck: needsAck})
}

// inFlightIndex returns the index in p.out of the line with this id, or -1. Answers come
// nearly in order, so the search is short.
func (p *publisher) inFlightIndex(id string) int {
	if !p.ids[id] {
		return -1
	}
	return slices.IndexFunc(p.out, func(f *pendingLine) bool { return f.id == id })
}

// settle removes a line from those in flight.
func (p *publisher) settle(at int) *pendingLine {
	f := p.out[at]
	// Move the few lines before it, not the thousands behind it.
	copy(p.out[1:], p.out[:at])
	p.out[0] = nil
	p.out = p.out[1:]
	delete(p.ids, f.id)
	p.bytes -= len(f.text)
	p.heard = time.Now()
	p.link.Reset()
	return f
}

func (p *publisher) refuse(f *pendingLine, reason string) {
	p.stats.Refused++
	p.o.Refused(f.line, reason)
}

// listen handles a message that arrives while the connection closes.
func (p *publisher) listen(m message) { _ = p.handle(m) }

// handle handles a message from the relay. An error ends the aepws session.
func (p *publisher) handle(m message) error {
	e := &p.s.env
	if m.faulty != "" || p.s.scanner.Scan(m.text, e) != nil {
		return nil // if this was an acknowledgement, the timeout catches it
	}
	if e.Kind == aepws.KindEventAcknowledged {
		var ack aepws.AckRequest
		if p.s.scanner.ReadAck(e, &ack) != nil {
			return nil // it names nothing
		}
		if at := p.inFlightIndex(string(ack.EventID)); at >= 0 {
			f := p.settle(at)
			p.window.Record(1, len(f.text), f.sent, time.Now())
			p.stats.Acknowledged++
		}
		return nil
	}
	a := answerOf(e)
	if err := ending(e.Kind, &a); err != nil {
		return err
	}
	if e.Kind == aepws.KindEventRejected {
		p.rejected(&a)
	}
	return nil
}

// rejected handles a rejection (B25, B29). A retryable one is retried a limited
// number of times (B27). A rate limit only slows the publisher down (B70).
func (p *publisher) rejected(a *answer) {
	reason := a.Error.words()
	at := p.inFlightIndex(a.Acknowledged)
	if at < 0 {
		number, known := p.recent[a.Acknowledged]
		if !known {
			p.o.Notice(Notice{Kind: Told, Text: client.Join(client.Clean(a.Acknowledged), reason)})
			return
		}
		delete(p.recent, a.Acknowledged)
		p.stats.BestEffort--
		p.unsure = max(p.unsure-1, 0)
		p.refuse(&pendingLine{line: number}, reason)
		return
	}
	f := p.settle(at)
	switch {
	case a.Error.Retryable && a.Error.Details.Reason == aepws.ReasonRateLimited:
		p.later = time.Now().Add(rateWait)
	case a.Error.Retryable && f.tries+1 < lineTries:
		p.later = time.Now().Add(client.Jitter(f.tries, firstWait, maxWait))
		f.tries++
	default:
		p.refuse(f, reason)
		return
	}
	place, _ := slices.BinarySearchFunc(p.queue, f, byLine)
	p.queue = slices.Insert(p.queue, place, f)
}
