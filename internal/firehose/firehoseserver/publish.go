package firehoseserver

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
)

// frameType is the content type of a frame to publish (F52).
const frameType = "application/vnd.ipld.dag-cbor"

// publish handles the request head of POST /firehose/publish (F52).
func (s *Surface) publish(x *serve.Exchange, position uint64) {
	if err := s.frames.Take(x.ClientAddr(), x.Now()); err != nil {
		s.refuse(x, refusedRate, 429, "RateLimitExceeded", err.Error(), retryField)
		return
	}
	h := x.Head
	switch contentType := h.Header("Content-Type"); {
	case len(contentType) > 0 && !bytes.EqualFold(contentType, []byte(frameType)):
		s.refuse(x, refusedRequest, 400, "InvalidRequest", "the content type must be "+frameType)
	case h.ContentLength > int64(s.cfg.MaxFrameBytes):
		s.refuseTooBig(x)
	default:
		x.Keep()
		x.ReadBody(&publishBody{s: s, w: x.Worker(), position: position})
	}
}

// publishBody receives one frame (F52). It implements serve.Body. Owned by the
// loop; the complete frame is transferred to a job.
type publishBody struct {
	s        *Surface
	w        *serve.Worker
	position uint64 // in the producer's log
	frame    []byte
	taken    int64 // bytes charged to the budget
}

// Data implements serve.Body.
func (b *publishBody) Data(x *serve.Exchange, p []byte) {
	switch {
	case len(b.frame)+len(p) > b.s.cfg.MaxFrameBytes:
		b.s.refuseTooBig(x)
	case !x.TakeBudget(int64(len(p))):
		b.s.refuse(x, refusedPublish, 503, "NotListening", b.w.BudgetReason(), retryField)
	default:
		b.taken += int64(len(p))
		b.frame = append(b.frame, p...)
	}
}

// End implements serve.Body. Publishing may wait for a reservation, so it runs
// in a job. The frame counts against the budget even if the client disconnects.
func (b *publishBody) End(x *serve.Exchange) {
	s := b.s
	w := b.w
	message := b.frame
	taken := b.taken
	b.taken = 0
	err := x.Go(func() func(*serve.Exchange) {
		defer w.GiveBudget(taken)
		seq, err := s.publishMessage(message, b.position)
		if err == nil && seq == 0 {
			progress := s.progress()
			return func(x *serve.Exchange) { s.answer(x, 202, progress) }
		}
		return func(x *serve.Exchange) { s.answerPublished(x, seq, err) }
	})
	if err != nil {
		w.GiveBudget(taken)
		s.refuse(x, refusedPublish, 503, "NotListening", w.JobsReason(err), retryField)
	}
}

// Done implements serve.Body.
func (b *publishBody) Done() {
	b.w.GiveBudget(b.taken)
	b.taken, b.frame = 0, nil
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

func (s *Surface) answerPublished(x *serve.Exchange, seq int64, err error) {
	switch {
	case err == nil:
		s.answer(x, 200, append(strconv.AppendInt([]byte(`{"seq":`), seq, 10), '}'))
	case errors.Is(err, errFrame):
		if skipped, ok := s.refusals.Allow(x.Now()); ok {
			s.parts.Log.Warn("firehose frame refused", "client", x.ClientAddr(), "error", err, "lines_left_out", skipped)
		}
		s.refuse(x, refusedFrame, 400, "InvalidRequest", err.Error())
	case errors.Is(err, ErrFrameTooBig):
		s.refuseTooBig(x)
	default:
		s.refuseUnavailable(x, err)
	}
}

func (s *Surface) refuseTooBig(x *serve.Exchange) {
	s.refuse(x, refusedFrame, 413, "FrameTooBig",
		fmt.Sprintf("frame is larger than %d bytes (FIREHOSE_MAX_FRAME_BYTES); use #sync", s.cfg.MaxFrameBytes))
}

// refuseUnavailable answers 503 and says why (F28, F40, F46). Errors of the
// store name files, so only the log has them.
func (s *Surface) refuseUnavailable(x *serve.Exchange, err error) {
	why := "the firehose's store has failed; see the relay's log"
	switch {
	case errors.Is(err, ErrHeldFull):
		why = err.Error()
	case errors.Is(err, stream.ErrBootFull):
		why = fmt.Sprintf("frames published before listening are larger than %d bytes (fixed limit); restart the relay and announce with #sync", stream.MaxBootBytes)
	case errors.Is(err, ErrPhase), errors.Is(err, ErrStopped):
		why = s.whyClosed()
	default:
		if skipped, ok := s.failures.Allow(x.Now()); ok {
			s.parts.Log.Error("firehose request failed", "error", err, "lines_left_out", skipped)
		}
	}
	s.refuse(x, refusedPublish, 503, "NotListening", why, retryField)
}
