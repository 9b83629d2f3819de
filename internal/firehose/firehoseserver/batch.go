package firehoseserver

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/dagcbor"
	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/engine/serve"
)

// batchAnswer says which frames of a batch were taken (R4291).
type batchAnswer struct {
	Seqs    []int64  `json:"seqs"`              // 0 for a held frame
	Refused *refusal `json:"refused,omitempty"` // of the frame after those
}

var batchTooBig = refusal{
	refusedRequest, 413, "InvalidRequest", fmt.Sprintf("a batch is larger than %d bytes (fixed limit)", firehose.MaxBatchBytes),
}

var errBatchFrames = fmt.Errorf("%w: a batch has more than %d frames (fixed limit)", errFrame, firehose.MaxBatchFrames)

// publishBatch handles the request head of POST /firehose/batch (R4290).
func (s *Surface) publishBatch(x *serve.Exchange, position uint64) {
	client := x.ClientAddr()
	s.receive(x, firehose.MaxBatchBytes, batchTooBig, func(body []byte) func(*serve.Exchange) {
		var answer batchAnswer
		var err error
		answer.Seqs, err = s.publishFrames(body, position, client)
		status := 200
		if err != nil {
			// The status is not the frame's own: a proxy that repeats a request after
			// 429 or 503 would publish the earlier frames twice.
			status = 207
			answer.Refused = new(s.explain(err, client, time.Now()))
			s.refused[answer.Refused.reason].Add(1)
		}
		text, _ := json.Marshal(answer) // numbers and strings cannot fail
		return func(x *serve.Exchange) { s.answer(x, status, text) }
	})
}

// publishFrames submits concatenated frames up to the first that fails, and returns the
// numbers of those before it. The request's head has paid the rate limit for one frame.
func (s *Surface) publishFrames(body []byte, position uint64, client netip.Addr) ([]int64, error) {
	var scan dagcbor.Scanner
	seqs := []int64{}
	for {
		n, err := firehose.FrameLength(&scan, body)
		switch {
		case err != nil:
			return seqs, fmt.Errorf("%w: %w", errFrame, err)
		case n > s.cfg.MaxFrameBytes:
			return seqs, ErrFrameTooBig
		}
		// Without the copy, one held frame would keep the whole body in memory.
		seq, err := s.publishMessage(bytes.Clone(body[:n]), position)
		if err != nil {
			return seqs, err
		}
		seqs = append(seqs, seq)
		body = body[n:]
		switch {
		case len(body) == 0:
			return seqs, nil
		case len(seqs) == firehose.MaxBatchFrames:
			return seqs, errBatchFrames
		}
		if err := s.frames.Take(client, time.Now()); err != nil {
			return seqs, err
		}
	}
}
