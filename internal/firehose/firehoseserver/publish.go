package firehoseserver

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/engine/serve"
)

// frameType is the content type of a frame to publish (F52).
const frameType = "application/vnd.ipld.dag-cbor"

// publish handles the request head of POST /firehose/publish (F52).
func (s *Surface) publish(x *serve.Exchange, position uint64) {
	client := x.ClientAddr()
	s.receive(x, s.cfg.MaxFrameBytes, s.frameTooBig, func(message []byte) func(*serve.Exchange) {
		seq, err := s.publishMessage(message, position)
		switch {
		case err != nil:
			return func(x *serve.Exchange) { s.refuseWith(x, s.explain(err, client, x.Now())) }
		case seq == 0:
			progress := s.progress()
			return func(x *serve.Exchange) { s.answer(x, 202, progress) }
		}
		return func(x *serve.Exchange) { s.answer(x, 200, append(strconv.AppendInt([]byte(`{"seq":`), seq, 10), '}')) }
	})
}

// publishJob publishes a complete body off the loop, and returns how to answer.
type publishJob func(body []byte) (answer func(*serve.Exchange))

// receive charges the rate limit for one frame, and reads a body of up to maxBytes for job.
func (s *Surface) receive(x *serve.Exchange, maxBytes int, tooBig refusal, job publishJob) {
	if err := s.frames.Take(x.ClientAddr(), x.Now()); err != nil {
		s.refuseWith(x, s.explain(err, x.ClientAddr(), x.Now()))
		return
	}
	h := x.Head
	switch contentType := h.Header("Content-Type"); {
	case len(contentType) > 0 && !bytes.EqualFold(contentType, []byte(frameType)):
		s.refuse(x, refusedRequest, 400, "InvalidRequest", "the content type must be "+frameType)
	case h.ContentLength > int64(maxBytes):
		s.refuseWith(x, tooBig)
	default:
		x.Keep()
		x.ReadBody(&publishBody{s: s, w: x.Worker(), maxBytes: maxBytes, tooBig: tooBig, job: job})
	}
}

// publishBody receives a frame or a batch. It implements serve.Body. Owned by the
// loop; the complete body is transferred to a job.
type publishBody struct {
	s        *Surface
	w        *serve.Worker
	maxBytes int
	tooBig   refusal
	job      publishJob
	data     []byte
	taken    int64 // bytes charged to the budget
}

// Data implements serve.Body.
func (b *publishBody) Data(x *serve.Exchange, p []byte) {
	switch {
	case len(b.data)+len(p) > b.maxBytes:
		b.s.refuseWith(x, b.tooBig)
	case !x.TakeBudget(int64(len(p))):
		b.s.refuse(x, refusedPublish, 503, "NotListening", b.w.BudgetReason(), retryField)
	default:
		b.taken += int64(len(p))
		b.data = append(b.data, p...)
	}
}

// End implements serve.Body. Publishing may wait for a reservation, so it runs
// in a job. The body counts against the budget even if the client disconnects.
func (b *publishBody) End(x *serve.Exchange) {
	s := b.s
	w := b.w
	message := b.data
	taken := b.taken
	b.taken = 0
	err := x.Go(func() func(*serve.Exchange) {
		defer w.GiveBudget(taken)
		return b.job(message)
	})
	if err != nil {
		w.GiveBudget(taken)
		s.refuse(x, refusedPublish, 503, "NotListening", w.JobsReason(err), retryField)
	}
}

// Done implements serve.Body.
func (b *publishBody) Done() {
	b.w.GiveBudget(b.taken)
	b.taken, b.data = 0, nil
}

var errFrame = errors.New("firehose: this frame cannot be published")

// publishMessage checks and submits one frame. seq is 0 if it is held.
func (s *Surface) publishMessage(message []byte, position uint64) (seq int64, err error) {
	scanner := firehose.Scanner{MaxFrameBytes: s.cfg.MaxFrameBytes}
	frame := new(firehose.Frame)
	if err := scanner.ScanPublished(message, frame); err != nil {
		if scan, ok := errors.AsType[*firehose.ScanError](err); ok {
			err = scan.Err // the suggested action applies only to upstream readers
		}
		return 0, fmt.Errorf("%w: %w", errFrame, err)
	}
	if s.cfg.Verify != VerifyOff && needsBlocks(frame) {
		if _, err := scanner.Verify(frame); err != nil {
			return 0, fmt.Errorf("%w: %w", errFrame, err)
		}
	}
	if seq, err = s.parts.Producer.Submit(frame, position); err == nil {
		s.published.Add(1)
		s.noteIrregular(frame)
	}
	return seq, err
}

// noteIrregular counts and logs an accepted frame with an invalid path or a
// null in an optional field (F75).
func (s *Surface) noteIrregular(frame *firehose.Frame) {
	fault := frame.Irregularity
	if fault == nil {
		return
	}
	s.mu.Lock()
	s.tolerated[firehose.Reason(fault)]++
	s.mu.Unlock()
	if skipped, ok := s.irregular.Allow(time.Now()); ok {
		s.parts.Log.Warn("tolerating an invalid published frame", "did", string(frame.DID), "error", fault, "lines_left_out", skipped)
	}
}

// needsBlocks reports whether a frame must hold its commit. The deprecated
// tooBig commit, which tells consumers to fetch the repository, may be empty.
func needsBlocks(f *firehose.Frame) bool {
	if f.Kind() == KindCommit && len(f.Blocks) == 0 {
		c, err := f.DecodeCommit()
		return err != nil || !c.TooBig
	}
	return f.Kind() == KindCommit || f.Kind() == KindSync
}
