package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// maxOverRate is how often a request may exceed a rate limit before it is halved. A
// large request needs the whole allowance, which never builds up while others use it.
const maxOverRate = 2

var errNoProgress = errors.New("the request makes no progress")

// span is the lines [from, to) of a batch.
type span struct{ from, to int }

// poster sends batches by HTTP.
type poster struct {
	*sender

	// The relay's limits per request; 0 if unknown.
	maxLines int
	maxBytes int64

	size     requestSize
	timeouts int // attempts since the last response that have ended in silence
}

// byPost sends the input by HTTP.
func (s *sender) byPost(ctx context.Context) (Stats, error) {
	p := &poster{sender: s}
	for {
		b, err := s.feed.next()
		if b == nil {
			if ctx.Err() != nil {
				return s.stats, ctx.Err()
			}
			return s.stats, inputError(err)
		}
		if err := p.send(ctx, b); err != nil {
			return s.stats, err
		}
		s.finish(b)
	}
}

// send sends the lines of a batch until each is accepted or refused (PUBLISH-1,
// PUBLISH-3).
//
// Each refused line wastes a request. To avoid resending the whole batch many
// times, requests shrink to about the distance to the last bad line, and grow
// again while they succeed.
func (p *poster) send(ctx context.Context, b *batch) error {
	strict := p.refuseUnsent(b)
	work := []span{{0, len(b.lines)}}
	most := len(b.lines)
	for len(work) > 0 {
		w := &work[0]
		if w.from == w.to {
			work = work[1:]
			continue
		}
		n := p.fit(b, span{w.from, min(w.to, w.from+most)})
		a, err := p.deliver(ctx, b.bytes(w.from, w.from+n), n)
		if err != nil {
			return err
		}
		switch {
		case a.verdict == taken:
			p.stats.Events += int64(n)
			p.stats.Bytes += int64(len(b.bytes(w.from, w.from+n)))
			w.from += n
			if n == most {
				most = min(most*2, len(b.lines))
			}
		case a.verdict == reported:
			if err := p.settleReport(b, span{w.from, w.from + n}, a.failures); err != nil {
				return err
			}
			w.from += n
		case a.verdict == tooSlow:
			p.stats.Retries++ // the next request, which is smaller
		case n > 1 && a.verdict != refused:
			most = n / 2
		default:
			bad := w.from + a.line
			r := b.refusal(bad, a.reason)
			p.refuse(r)
			if most = 2 * a.line; most == 0 {
				most = max(n/4, 1)
			}
			rest := append([]span{{w.from, bad}, {bad + 1, w.to}}, work[1:]...)
			if err := p.strict(r); err != nil {
				// Earlier lines are still sent. If one is refused, it becomes the first.
				strict, rest = err, rest[:1]
			}
			work = rest
		}
	}
	return strict
}

// fit returns how many lines of s go into one request, at least one.
func (p *poster) fit(b *batch, s span) int {
	n := p.size.fit(b, s)
	if p.maxLines > 0 {
		n = min(n, p.maxLines)
	}
	for p.maxBytes > 0 && n > 1 && int64(len(b.bytes(s.from, s.from+n))) > p.maxBytes {
		n = (n + 1) / 2
	}
	return n
}

// deliver retries a request of n lines until it gets a definite response.
func (p *poster) deliver(ctx context.Context, body []byte, n int) (answer, error) {
	limited := 0
	for first := true; ; first = false {
		p.stats.Requests++
		if !first {
			p.stats.Retries++
		}
		a, err := p.attempt(ctx, body, n)
		switch {
		case ctx.Err() != nil:
			return a, ctx.Err()
		case errors.Is(err, ErrFinal):
			return a, err
		case err == nil && n == 1 && a.maxBytes == int64(len(body)-1) && body[len(body)-1] == '\n':
			body = body[:len(body)-1] // the event fits without its newline
			continue
		case err == nil:
			p.outage.over()
			p.tolerance.Served()
			p.learn(a)
			return a, nil
		}
		if isOverRate(err) {
			limited++
		}
		if err := p.relay.BackOff(ctx, err, p.o.Wait); err != nil {
			return a, err
		}
		if limited >= maxOverRate && n > 1 {
			return answer{verdict: tooMuch}, nil
		}
		if n > 1 && len(body) > p.size.limit() {
			return answer{verdict: tooSlow}, nil
		}
	}
}

// isOverRate reports whether the relay has refused a request with 429.
func isOverRate(err error) bool {
	busy, ok := errors.AsType[*client.Busy](err)
	return ok && busy.Status == http.StatusTooManyRequests
}

// learn keeps what the relay said about its limits.
func (p *poster) learn(a answer) {
	if a.maxLines > 0 {
		p.maxLines = a.maxLines
	}
	if a.maxBytes > 0 {
		p.maxBytes = a.maxBytes
	}
}

// attempt is post, but gives up on a connection that seems dead. It adjusts the size of later requests.
func (p *poster) attempt(ctx context.Context, body []byte, n int) (answer, error) {
	ctx, stop := p.relay.UntilClockJump(ctx)
	defer stop()
	patience := p.o.Patience.limit()
	ctx, cancel := client.WithSilenceTimeout(ctx, max(patience, client.UploadTime(len(body), p.timeouts)), errNoProgress)
	defer cancel()
	begun := time.Now()
	a, err := p.post(ctx, body, n)
	took := time.Since(begun)
	if err == nil {
		p.timeouts = 0
		p.o.Patience.confirmed(took)
		if a.verdict == taken || a.verdict == reported { // a refusal may come before the whole body is sent
			p.size.grow(len(body), took)
		}
		return a, nil
	}
	if took >= patience { // a proxy may have given up, too
		p.size.shrink(len(body))
	}
	if context.Cause(ctx) == errNoProgress {
		p.timeouts++
		p.relay.HTTP.CloseIdleConnections() // they took the same path
		return a, p.o.Patience.runOut()
	}
	return a, p.tolerate(err)
}

// post makes one request. Body is borrowed until return.
func (p *poster) post(ctx context.Context, body []byte, n int) (answer, error) {
	lent := &loan{bytes: body}
	defer lent.end()
	req, err := p.relay.Request(ctx, http.MethodPost, "/events", nil, lent.reader())
	if err != nil {
		return answer{}, err
	}
	req.ContentLength = int64(len(body))
	req.GetBody = func() (io.ReadCloser, error) { return lent.reader(), nil }
	req.Header.Set("Content-Type", "application/x-ndjson")
	res, err := p.relay.Observed().HTTP.Do(req)
	if err != nil {
		return answer{}, attemptError(err)
	}
	defer func() { _ = res.Body.Close() }()
	said, err := io.ReadAll(io.LimitReader(res.Body, maxReportBytes))
	if err != nil && res.StatusCode == http.StatusMultiStatus { // any other status stands without its body
		return answer{}, attemptError(err)
	}
	a, err := judge(res, said, n, p.relay.AEPAdvice())
	return a, attemptError(err)
}

// loan is a request body that can be revoked. Package http may keep reading a
// body after Do returns, for example after an early response.
type loan struct {
	mu    sync.Mutex
	bytes []byte // nil once it is ended
}

func (l *loan) reader() io.ReadCloser { return &loanReader{loan: l} }

// end takes the body back.
func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes = nil
}

type loanReader struct {
	loan   *loan
	offset int
}

func (r *loanReader) Read(p []byte) (int, error) {
	r.loan.mu.Lock()
	defer r.loan.mu.Unlock()
	if r.loan.bytes == nil {
		return 0, io.ErrClosedPipe
	}
	n := copy(p, r.loan.bytes[r.offset:])
	r.offset += n
	if n == 0 && len(p) > 0 {
		return 0, io.EOF
	}
	return n, nil
}

func (r *loanReader) Close() error { return nil }

// finalError is an ErrFinal with the text of its cause.
type finalError struct{ error }

func (e finalError) Unwrap() []error { return []error{ErrFinal, e.error} }

// attemptError classifies the error of a request or handshake. It is an
// ErrFinal if the relay refuses, has an invalid certificate or does not speak
// TLS.
func attemptError(err error) error {
	err = client.WithoutURL(err)
	_, busy := errors.AsType[*client.Busy](err)
	switch {
	case err == nil, busy:
		return err
	case client.Refused(err), client.TLSRejected(err):
		return finalError{err}
	}
	return fmt.Errorf("no answer from the relay: %w", err)
}
