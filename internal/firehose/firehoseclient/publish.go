package firehoseclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	publishPath = "/firehose/publish"

	// publishTimeout is how long a request may make no progress.
	publishTimeout = 2 * time.Minute
	// A frame is tried publishTries times, over more than half a minute.
	publishTries = 12
	firstWait    = 100 * time.Millisecond
	maxWait      = 10 * time.Second
	// maxAsked bounds what a Retry-After adds to that.
	maxAsked = time.Minute
)

// publishAdvice says what statuses of a publish mean (F52).
var publishAdvice = client.Advice{
	http.StatusUnauthorized: "the publish token is missing or wrong",
	http.StatusNotFound:     "publishing is not enabled: start the relay with a publish token (FIREHOSE_PUBLISH_TOKEN)",
}

// PublishOptions say where frames go. Immutable while Publish runs.
type PublishOptions struct {
	Relay *client.Relay // its Token is the publish token
	// Published is called with the number of each frame, in order: 0 for one
	// that the relay holds until a producer's log is synced. Its error ends
	// Publish.
	Published func(seq int64) error
	// Notice is called with sentences about delays.
	Notice func(text string)

	pause func(context.Context, time.Duration) error // between tries, for tests
}

// PublishStats counts what Publish did.
type PublishStats struct {
	Frames, Bytes int64 // taken by the relay
	Retries       int64
	Last          int64 // number of the last frame, 0 for none
}

// Check reads all of the input and returns the first InputError. The relay may
// still reject frames that pass.
func Check(in Frames) error {
	for {
		_, _, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// read is the result of one call of Next.
type read struct {
	frame []byte
	place Place
	err   error
}

// Publish posts frames one by one until one is rejected or ctx ends. A request
// in flight is completed. An error is an InputError with the frame's location,
// and may wrap a *client.Refusal.
func Publish(ctx context.Context, in Frames, o PublishOptions) (PublishStats, error) {
	if o.pause == nil {
		o.pause = client.Pause
	}
	o.Relay = o.Relay.WithoutRedirects()
	p := &publisher{o: o}

	// Reading can block indefinitely, so it has its own goroutine. It reads a
	// frame only after the previous one was accepted.
	want, frames := make(chan struct{}), make(chan read)
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for {
			select {
			case <-want:
			case <-reading.Done():
				return
			}
			var r read
			r.frame, r.place, r.err = in.Next()
			select {
			case frames <- r:
			case <-reading.Done():
				return
			}
		}
	}()
	for {
		select {
		case want <- struct{}{}:
		case <-ctx.Done():
			return p.stats, ctx.Err()
		}
		select {
		case r := <-frames:
			switch {
			case errors.Is(r.err, io.EOF):
				return p.stats, nil
			case r.err != nil:
				return p.stats, r.err
			}
			if err := p.deliver(ctx, r); err != nil {
				return p.stats, err
			}
		case <-ctx.Done():
			return p.stats, ctx.Err()
		}
	}
}

// publisher is one run of Publish. One goroutine uses it.
type publisher struct {
	o     PublishOptions
	stats PublishStats
}

// deliver posts a frame until it is taken or refused.
func (p *publisher) deliver(ctx context.Context, r read) error {
	backoff := client.Backoff{First: firstWait, Longest: maxWait}
	for try := 0; ; try++ {
		seq, err := p.post(ctx, r.frame)
		if err == nil {
			if try > 0 {
				p.o.Notice("the relay is accepting frames again")
			}
			p.stats.Frames++
			p.stats.Bytes += int64(len(r.frame))
			p.stats.Last = cmp.Or(seq, p.stats.Last)
			return p.o.Published(seq)
		}
		busy, isBusy := errors.AsType[*client.Busy](err)
		again := isBusy && (busy.Status == http.StatusServiceUnavailable || busy.Status == http.StatusTooManyRequests)
		if !again && !undelivered(err) {
			if !client.Refused(err) {
				err = fmt.Errorf("%w: the frame may or may not have been published", err)
			}
			return &InputError{Place: r.place, Err: err}
		}
		if try+1 == publishTries {
			return &InputError{Place: r.place, Err: fmt.Errorf("gave up after %d tries: %w", publishTries, err)}
		}
		if try == 0 {
			p.o.Notice(client.Clean(err.Error()) + "; trying again")
		}
		p.stats.Retries++
		if err := p.o.pause(ctx, backoff.Next(min(client.AskedWait(err), maxAsked))); err != nil {
			return err
		}
	}
}

// undelivered reports whether err is a failure to connect.
func undelivered(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// post makes one request and returns the number that the frame got.
func (p *publisher) post(ctx context.Context, frame []byte) (int64, error) {
	// Finish the request even if ctx ends, or its outcome would be unknown.
	ctx, cancel := client.WithSilenceTimeout(context.WithoutCancel(ctx), publishTimeout, context.DeadlineExceeded)
	defer cancel()
	relay := p.o.Relay
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, relay.URL(publishPath, nil), bytes.NewReader(bytes.Clone(frame)))
	if err != nil {
		return 0, err
	}
	req.Header = relay.Header()
	req.Header.Set("Content-Type", "application/vnd.ipld.dag-cbor")
	resp, err := relay.Do(req)
	if err != nil {
		return 0, fmt.Errorf("no answer from the relay: %w", client.WithoutURL(err))
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusAccepted {
		return 0, client.AnswerError(resp, client.ReadAnswer(resp), publishAdvice)
	}
	var answer struct {
		Seq  int64  `json:"seq"`
		Held *int64 `json:"held"`
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, client.MaxAnswerBytes))
	if err != nil {
		return 0, fmt.Errorf("the relay's answer: %w", err)
	}
	err = json.Unmarshal(body, &answer)
	if err == nil && resp.StatusCode == http.StatusAccepted && answer.Held != nil {
		return 0, nil
	}
	if err != nil || answer.Seq < 1 || answer.Seq > firehose.MaxSeq {
		return 0, &client.Refusal{Status: resp.StatusCode, Text: "the response has no sequence number; check that the URL points to a Sluice relay"}
	}
	return answer.Seq, nil
}
