package device

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Limits on the size of responses and the time until they begin. maxPageBytes
// is eight times our relay's largest page (S36).
const (
	maxPageBytes   = 64 << 20
	maxAnswerBytes = 64 << 10

	shortTime = 30 * time.Second
	longTime  = 2 * time.Minute
	waitTime  = 25 * time.Second // S52's default
	waitSlack = 15 * time.Second
)

// peer holds a relay's address, connections and transfer sizes. Any goroutine
// may use it.
type peer struct {
	// Immutable after construction.
	relay     *client.Relay
	http      *http.Client
	chunkTurn chan struct{} // held during a cautious request for a chunk

	// Atomic.
	chunksEnded           atomic.Int64 // requests for chunks that have ended
	cautious              atomic.Int64 // how many of cautiousRequests are left, if above 0
	pullEvents, pushBytes batchSize
	uplink                uplink
	uploads, downloads    window
	concurrency           concurrency
	turns                 client.Turns
}

// remote is an HTTP client for one relay and one owner. Immutable. Its errors
// are *Refusal, *fault or the transport's, and never contain the token.
type remote struct {
	*peer
	id  *synccrypt.Identity
	now func() time.Time
}

// remote returns a client that shares the relay's connections, which stay open
// until Close.
func (d *Device) remote(address string, id *synccrypt.Identity) (*remote, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peers[address]
	if p == nil {
		relay, err := client.New(address, "")
		if err != nil {
			return nil, err
		}
		relay.Trust(d.o.Roots)
		relay.HTTP.Transport.(*http.Transport).MaxIdleConnsPerHost = maxTransfers + keptConnections
		p = &peer{relay: relay, chunkTurn: make(chan struct{}, 1), http: &http.Client{
			Transport: relay.HTTP.Transport,
			// The token must not follow a redirect to another host.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}}
		p.uploads.firstBytes = firstUploadWindow
		p.downloads.firstBytes = firstDownloadWindow
		if d.o.Transport != nil {
			p.http.Transport = d.o.Transport
		}
		d.peers[address] = p
	}
	return &remote{peer: p, id: id, now: d.o.Now}, nil
}

// forgetPeers closes the connections to removed relays.
func (d *Device) forgetPeers(keep func(url string) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for url, p := range d.peers {
		if !keep(url) {
			p.http.CloseIdleConnections()
			delete(d.peers, url)
		}
	}
}

// readBounded reads a body of limit bytes at most. If reading fails, it also
// returns what arrived.
func readBounded(resp *http.Response, limit int) ([]byte, error) {
	var b bytes.Buffer
	b.Grow(int(min(max(resp.ContentLength, 0)+bytes.MinRead, int64(limit), 8<<20)))
	n, err := b.ReadFrom(io.LimitReader(resp.Body, int64(limit)+1))
	switch {
	case err != nil:
		return b.Bytes(), err
	case n > int64(limit):
		return nil, &fault{reasonBadPage, fmt.Sprintf("it is longer than %d bytes", limit)}
	}
	return b.Bytes(), nil
}

// refusal reads the error response to a request for path.
func (r *remote) refusal(resp *http.Response, path string) *Refusal {
	f := &Refusal{
		Status: resp.StatusCode, RetryAfter: client.RetryAfter(resp.Header.Get("Retry-After"), r.now()), owner: r.id.OwnerID,
		closed: resp.Close,
	}
	f.room, _ = strconv.ParseInt(resp.Header.Get(syncwire.RoomHeader), 10, 64) // most answers have none
	if to, err := resp.Location(); err == nil && resp.StatusCode/100 == 3 {
		// Without the route and the query, it is an address to add (D48).
		address := url.URL{Scheme: to.Scheme, Host: to.Host, Path: strings.TrimSuffix(to.Path, path)}
		f.Target = r.withoutSecrets(address.String())
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	var body struct{ Error, Message string }
	if json.Unmarshal(text, &body) == nil {
		if len(body.Error) <= 64 && strings.Trim(body.Error, "abcdefghijklmnopqrstuvwxyz_") == "" {
			f.Code = body.Error
		}
		f.Message = r.withoutSecrets(body.Message)
	}
	return f
}

// withoutSecrets makes a response's text printable and hides the tokens in it.
func (r *remote) withoutSecrets(text string) string {
	if _, token := splitRegistration(r.relay.Base.String()); token != "" {
		// A proxy may repeat the path.
		text = strings.ReplaceAll(text, "/"+token, "/"+syncwire.MaskedToken)
	}
	return printable(withoutToken(text, r.id))
}

// printable makes a relay's text safe and short enough for a message.
func printable(text string) string { return termsafe.Printable(text, 196) }

func decode(body []byte, into any) error {
	if err := json.Unmarshal(body, into); err != nil {
		return &fault{reasonBadPage, "it is not the expected JSON"}
	}
	return nil
}

// owner is the query of most routes.
func (r *remote) owner() url.Values { return url.Values{"ownerId": {r.id.OwnerID}} }

// health is the response of /health.
type health struct {
	OK       bool
	Features []string
	// ServerTime is the relay's clock, zero if it is absent or malformed.
	ServerTime time.Time
}

// waits reports whether the relay supports long polls (S52).
func (h *health) waits() bool { return slices.Contains(h.Features, "wait") }

// health requests /health, without the token.
func (r *remote) health(ctx context.Context) (health, error) {
	body, err := r.call(ctx, shortTime, "GET", "/health", nil, nil, maxAnswerBytes)
	if err != nil {
		return health{}, err
	}
	var answer struct {
		health
		ServerTime json.RawMessage
	}
	if err := decode(body, &answer); err != nil {
		return health{}, err
	}
	var at time.Time
	if json.Unmarshal(answer.ServerTime, &at) == nil {
		answer.health.ServerTime = at
	}
	return answer.health, nil
}

// account is the owner's part of /v1/status. HeadSeq is the highest stored
// sequence number.
type account struct {
	CreatedAt                              string
	HeadSeq, Events, UsedBytes, QuotaBytes int64
}

func (r *remote) status(ctx context.Context) (account, error) {
	body, err := r.call(ctx, shortTime, "GET", "/v1/status", r.owner(), nil, maxAnswerBytes)
	if err != nil {
		return account{}, err
	}
	var a struct{ Account account }
	if err := decode(body, &a); err != nil {
		return account{}, err
	}
	a.Account.CreatedAt = printable(a.Account.CreatedAt)
	return a.Account, nil
}

// push sends envelopes. They are stored at the relay when it returns nil. If
// a push of several is interrupted, pushBytes limits the next one to fewer.
func (r *remote) push(ctx context.Context, envelopes [][]byte) error {
	size := len(r.id.OwnerID) + 64
	for _, e := range envelopes {
		size += len(e) + 1
	}
	body := append(make([]byte, 0, size), `{"ownerId":"`...)
	body = append(body, r.id.OwnerID...) // base64url: nothing to escape
	body = append(body, `","events":[`...)
	body = append(body, bytes.Join(envelopes, []byte{','})...)
	body = append(body, `]}`...)
	answer, err := r.sendPush(ctx, body, len(envelopes))
	if err != nil {
		return err
	}
	var counts struct{ Accepted, Duplicate int64 }
	if err := decode(answer, &counts); err != nil {
		return err
	}
	if counts.Accepted < 0 || counts.Duplicate < 0 || counts.Accepted+counts.Duplicate != int64(len(envelopes)) {
		return &fault{reasonBadPage, fmt.Sprintf("it reports %d accepted and %d duplicate events for a push of %d", counts.Accepted, counts.Duplicate, len(envelopes))}
	}
	return nil
}

// pushLimit returns the size of the next push, at most n bytes (D42, D43).
func (p *peer) pushLimit(n int) int { return min(p.pushBytes.limit(n), p.uplink.limit()) }

// sendPush sends the body of a push of count events, and adjusts pushBytes.
func (r *remote) sendPush(ctx context.Context, body []byte, count int) ([]byte, error) {
	q := request{method: "POST", path: "/v1/events", body: body, timeout: shortTime + uploadTime(len(body)), maxBytes: maxAnswerBytes}
	if count > 1 {
		q.timeout = min(q.timeout, longTime) // a smaller push is better than a longer wait
	}
	answer, err := r.send(ctx, q, attemptsFor(count))
	if err == nil {
		r.pushBytes.succeeded(len(body))
	} else if count > 1 && interrupted(err) {
		r.pushBytes.shrink(len(body) / 8) // a large step: how much arrived is unknown
	}
	return answer, err
}

// attemptsFor returns how often a request for count events may be sent unchanged.
func attemptsFor(count int) int {
	if count > 1 {
		return 1
	}
	return maxAttempts
}

// pull asks for a page of up to limit events after a cursor, "" for the first.
// If it is interrupted it asks for fewer, down to one (D42).
func (r *remote) pull(ctx context.Context, after string, limit int) (page, error) {
	for ; ; limit /= 2 {
		limit = r.pullEvents.limit(limit)
		q := request{path: "/v1/events", query: r.owner(), timeout: shortTime, maxBytes: maxPageBytes}
		p, _, err := r.page(ctx, q, after, limit)
		if limit <= 1 || !interrupted(err) {
			return p, err
		}
	}
}

// wait is a pull that waits for an event (S52); came is false when none came
// in timeout. If it is interrupted, the pulls that follow ask for fewer events.
// The error is errGaveWay if connections are short.
func (r *remote) wait(ctx context.Context, after string, limit int, timeout time.Duration) (p page, came bool, err error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	if !r.concurrency.beginPoll(end) {
		return page{}, false, errGaveWay
	}
	query := r.owner()
	query.Set("timeout", strconv.FormatInt(timeout.Milliseconds(), 10))
	q := request{path: "/v1/events/wait", query: query, timeout: timeout + waitSlack, maxBytes: maxPageBytes}
	p, came, err = r.page(ctx, q, after, limit)
	if err != nil && errors.Is(context.Cause(ctx), errGaveWay) {
		err = errGaveWay
	}
	return p, came, err
}

// page completes q to ask for one page, and adjusts pullEvents.
func (r *remote) page(ctx context.Context, q request, after string, limit int) (page, bool, error) {
	q.method = http.MethodGet
	q.query.Set("limit", strconv.Itoa(limit))
	if after != "" {
		q.query.Set("after", after)
	}
	body, err := r.send(ctx, q, attemptsFor(limit))
	var p page
	if err == nil && body != nil {
		if p, err = splitPage(body); err != nil && eventsIn(body) > 1 {
			err = &interruptedError{error: err} // without a Content-Length, only the JSON shows a cut
		}
	}
	if interrupted(err) {
		// Half of what arrived: with large events, half of the limit would be
		// the same page.
		r.pullEvents.shrink(eventsIn(body) / 2)
	}
	r.pullEvents.succeeded(len(p.events))
	return p, body != nil, err
}

// eventsIn estimates the number of events in a part of a page.
func eventsIn(body []byte) int { return bytes.Count(body, []byte(`"eventId"`)) }

// compact deletes the events of streams at the relay (D36). It takes up to
// 1,000.
func (r *remote) compact(ctx context.Context, streams []string) error {
	body, err := json.Marshal(struct {
		OwnerID   string   `json:"ownerId"`
		StreamIDs []string `json:"streamIds"`
	}{r.id.OwnerID, streams})
	if err != nil {
		return err
	}
	_, err = r.call(ctx, longTime, "POST", "/v1/streams/compact", nil, body, maxAnswerBytes)
	return err
}

// closeOwner closes the owner permanently (D39). The request is idempotent
// (S43).
func (r *remote) closeOwner(ctx context.Context) error {
	_, err := r.call(ctx, longTime, "POST", "/v1/owner/close", nil, []byte(`{"ownerId":"`+r.id.OwnerID+`"}`), maxAnswerBytes)
	return err
}
