package firehoseclient

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	publishPath = "/firehose/publish"
	batchPath   = "/firehose/batch"

	// publishTimeout is how long a request may make no progress.
	publishTimeout = 2 * time.Minute
)

// publishAdvice says what statuses of a publish mean (F52).
var publishAdvice = client.Advice{
	http.StatusUnauthorized: "the publish token is missing or wrong",
	http.StatusNotFound:     "publishing is not enabled: start the relay with a publish token (FIREHOSE_PUBLISH_TOKEN)",
}

// post publishes one frame and returns the number that it got (F52).
func (p *publisher) post(ctx context.Context, frame []byte) (int64, error) {
	status, body, err := p.request(ctx, publishPath, frame, http.StatusAccepted)
	if err != nil {
		return 0, err
	}
	var answer struct {
		Seq  int64  `json:"seq"`
		Held *int64 `json:"held"`
	}
	err = json.Unmarshal(body, &answer)
	if err == nil && status == http.StatusAccepted && answer.Held != nil {
		return 0, nil
	}
	if err != nil || answer.Seq < 1 || answer.Seq > firehose.MaxSeq {
		return 0, noNumber(status)
	}
	return answer.Seq, nil
}

// batchAnswer is the relay's answer to a batch (R4291).
type batchAnswer struct {
	Seqs    []int64 `json:"seqs"`
	Refused *struct {
		Status  int    `json:"status"`
		Error   string `json:"error"`
		Message string `json:"message"`
	} `json:"refused"`
}

// postBatch publishes several frames. After an error there is no answer about single frames.
func (p *publisher) postBatch(ctx context.Context, batch []pending) (answer batchAnswer, err error) {
	frames := make([]byte, 0, sizeOf(batch))
	for _, f := range batch {
		frames = append(frames, f.frame...)
	}
	status, body, err := p.request(ctx, batchPath, frames, http.StatusMultiStatus)
	if err != nil {
		return batchAnswer{}, err
	}
	if json.Unmarshal(body, &answer) != nil || !answer.accountsFor(len(batch)) {
		return batchAnswer{}, noNumber(status)
	}
	return answer, nil
}

// accountsFor reports whether the answer is valid for a batch of so many frames.
func (a batchAnswer) accountsFor(frames int) bool {
	switch {
	case slices.ContainsFunc(a.Seqs, func(seq int64) bool { return seq < 0 || seq > firehose.MaxSeq }):
		return false
	case a.Refused == nil:
		return len(a.Seqs) == frames
	}
	return len(a.Seqs) < frames && a.Refused.Status >= http.StatusBadRequest
}

// refusal returns the error that the refused frame would have got alone, or nil.
func (a batchAnswer) refusal() error {
	if a.Refused == nil {
		return nil
	}
	body, _ := json.Marshal(a.Refused) // a number and strings cannot fail
	alone := &http.Response{StatusCode: a.Refused.Status, Header: http.Header{"Retry-After": {"1"}}}
	return client.AnswerError(alone, body, publishAdvice)
}

func noNumber(status int) error {
	return &client.Refusal{Status: status, Text: "the response has no sequence number; check that the URL points to a Sluice relay"}
}

// request posts a body, which must never change. Any status but 200 and also is an error.
func (p *publisher) request(ctx context.Context, path string, body []byte, also int) (status int, answer []byte, err error) {
	// Finish the request even if ctx ends, or its outcome would be unknown.
	ctx, cancel := client.WithSilenceTimeout(context.WithoutCancel(ctx), publishTimeout, context.DeadlineExceeded)
	defer cancel()
	relay := p.o.Relay
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, relay.URL(path, nil), bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	req.Header = relay.Header()
	req.Header.Set("Content-Type", "application/vnd.ipld.dag-cbor")
	resp, err := relay.Do(req)
	if err != nil {
		return 0, nil, fmt.Errorf("no answer from the relay: %w", client.WithoutURL(err))
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != also {
		return 0, nil, client.AnswerError(resp, client.ReadAnswer(resp), publishAdvice)
	}
	answer, err = io.ReadAll(io.LimitReader(resp.Body, client.MaxAnswerBytes))
	if err != nil {
		return 0, nil, fmt.Errorf("the relay's answer: %w", err)
	}
	return resp.StatusCode, answer, nil
}
