package firehoseserver

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// refusal is why a frame was not taken. It is the response to a single frame (F52), or a
// part of the response to a batch (R4291).
type refusal struct {
	reason  int    // for the counters
	Status  int    `json:"status"`
	Name    string `json:"error"`
	Message string `json:"message"`
}

func frameTooBig(maxBytes int) refusal {
	return refusal{refusedFrame, 413, "FrameTooBig", fmt.Sprintf("frame is larger than %d bytes (FIREHOSE_MAX_FRAME_BYTES); use #sync", maxBytes)}
}

func (s *Surface) refuseWith(x *serve.Exchange, r refusal) {
	if r.Status == 429 || r.Status == 503 {
		s.refuse(x, r.reason, r.Status, r.Name, r.Message, retryField)
		return
	}
	s.refuse(x, r.reason, r.Status, r.Name, r.Message)
}

// explain returns the refusal for a frame's error, and logs it. Any goroutine.
func (s *Surface) explain(err error, client netip.Addr, now time.Time) refusal {
	_, isOverRate := errors.AsType[*limit.QuotaError](err)
	switch {
	case isOverRate:
		return refusal{refusedRate, 429, "RateLimitExceeded", err.Error()}
	case errors.Is(err, errFrame):
		if skipped, ok := s.refusals.Allow(now); ok {
			s.parts.Log.Warn("firehose frame refused", "client", client, "error", err, "lines_left_out", skipped)
		}
		return refusal{refusedFrame, 400, "InvalidRequest", err.Error()}
	case errors.Is(err, ErrFrameTooBig):
		return s.frameTooBig
	}
	return s.unavailable(err, now)
}

func (s *Surface) refuseUnavailable(x *serve.Exchange, err error) {
	s.refuseWith(x, s.unavailable(err, x.Now()))
}

// unavailable returns a 503 that says why (F28, F40, F46). Errors of the
// store name files, so only the log has them.
func (s *Surface) unavailable(err error, now time.Time) refusal {
	why := "the firehose's store has failed; see the relay's log"
	switch {
	case errors.Is(err, ErrHeldFull):
		why = err.Error()
	case errors.Is(err, stream.ErrBootFull):
		why = fmt.Sprintf("frames published before listening are larger than %d bytes (fixed limit); restart the relay and announce with #sync", stream.MaxBootBytes)
	case errors.Is(err, ErrPhase), errors.Is(err, ErrStopped):
		why = s.whyClosed()
	default:
		if skipped, ok := s.failures.Allow(now); ok {
			s.parts.Log.Error("firehose request failed", "error", err, "lines_left_out", skipped)
		}
	}
	return refusal{refusedPublish, 503, "NotListening", why}
}
