package ask

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/client/kept"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/outbox"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
	"github.com/sluice-relay/sluice/internal/client"
)

// The waits between the attempts of a call with a key.
const (
	firstWait   = 100 * time.Millisecond
	longestWait = 5 * time.Second
)

var (
	errWaitEnded = errors.New("interrupted; run the same command again to continue")
	errNoBinding = errors.New("it cannot bind a key to its action: upgrade it to Sluice 1.14 or later")
)

// Keeping says how the relay keeps a question.
type Keeping struct {
	Key                string
	NoWait, Repeatable bool
}

// Kept asks a question that the relay keeps, and returns its state. The end of ctx ends only
// the wait. A q.Timeout of 0 leaves the timeout to the relay.
func Kept(ctx context.Context, q hooks.Query, k Keeping, cfg Config) (kept.Result, error) {
	_, drafts := hooks.NewInquiry(q, hooks.Options{NewID: outbox.NewIDs(), Owner: cfg.Names.Owner}, time.Now())
	request := drafts[len(drafts)-1]
	for _, relays := range []string{"expires_at", "for", "respond_via"} {
		delete(request.Data, relays)
	}
	event := cfg.eventOf(request)
	question := kept.Question{
		Session: sessionOf(k.Key), Key: k.Key, Agent: hooks.InquiryAgent,
		Data: event.Data, Capture: event.Capture, Attributes: event.Extra,
		Binding: bindingOf(k.Key, event, q, cfg.Redactor),
		From:    q.For, Timeout: q.Timeout, NoWait: k.NoWait, Repeatable: k.Repeatable,
		OnOpen: func(r kept.Result) {
			cfg.Notice(fmt.Sprintf("waiting until %s for an answer in session %s", r.ExpiresAt.Format(time.RFC3339), r.Session))
		},
	}
	link := newKeptLink(cfg)
	result, err := kept.Ask(ctx, link, question, cmp.Or(cfg.FirstContact, firstContact))
	return result, link.explain(ctx, err)
}

// bindingOf returns a hash of what tells two actions apart although their published texts are
// equal: the project, personal data, and the end of a long text. Every host and release must
// compute it alike (R5061).
func bindingOf(key string, event outbox.Event, q hooks.Query, r *redact.Redactor) string {
	project, _ := event.Extra[aep.AttrProject].(string)
	parts := []string{key, project, r.WithoutSecrets(q.Label), r.WithoutSecrets(q.Prompt.Before + q.Prompt.Command)}
	for _, option := range q.Options {
		parts = append(parts, option.ID, r.WithoutSecrets(option.Label))
	}
	sum := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(sum, "%d:%s", len(part), part)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// Withdraw ends the kept question with this key, and returns its state afterwards.
func Withdraw(ctx context.Context, key string, cfg Config) (state string, err error) {
	link := newKeptLink(cfg)
	result, err := kept.Withdraw(ctx, link, sessionOf(key), key, cmp.Or(cfg.FirstContact, firstContact))
	return result.State, link.explain(ctx, err)
}

// sessionOf returns the asking session, which every host and release must name alike (R5060).
func sessionOf(key string) string {
	sum := sha256.Sum256([]byte(key))
	return fmt.Sprintf("%s-%x", hooks.InquiryAgent, sum[:16])
}

// keptLink is the [kept.Link] of one call. One goroutine uses it.
type keptLink struct {
	relay     *client.Relay
	retries   *client.Reconnector
	tolerance client.Tolerance

	mayBeStored bool // an earlier request may have reached a newer node
}

func newKeptLink(cfg Config) *keptLink {
	retries := client.NewReconnector(client.Pause, func(kind client.NoticeKind, reason string) {
		cfg.Notice(client.OutageText(kind, reason))
	})
	retries.Backoff = client.Backoff{First: firstWait, Longest: longestWait}
	return &keptLink{relay: cfg.Relay, retries: retries}
}

func (l *keptLink) Send(ctx context.Context, method string, query url.Values, body []byte) (*http.Response, error) {
	request, err := l.relay.Request(ctx, method, kept.Path, query, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	kept.Describe(request.Header)
	response, err := l.relay.Do(request)
	return response, client.WithoutURL(err)
}

func (l *keptLink) Refusal(response *http.Response) error {
	body := client.ReadAnswer(response)
	if response.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte(`unknown object member name "binding"`)) {
		return errNoBinding
	}
	return client.AnswerError(response, body, l.relay.AEPAdvice())
}

func (l *keptLink) Retry(ctx context.Context, err error) error {
	if (client.Refused(err) || client.TLSRejected(err)) && !l.tolerance.Outlasts(l.relay, err) {
		return err
	}
	if errors.Is(err, errNoBinding) && !l.mayBeStored {
		return fmt.Errorf("the relay at %s refuses: %w", l.relay, err)
	}
	l.mayBeStored = true
	_ = l.retries.Wait(ctx, err) // the caller sees the context's end
	return nil
}

func (l *keptLink) Worked() {
	l.mayBeStored = true
	l.tolerance.Served()
	l.retries.Connected()
	l.retries.Reset()
}

// explain words an error of package kept, which may be nil.
func (l *keptLink) explain(ctx context.Context, err error) error {
	_, isOutage := errors.AsType[*kept.Outage](err)
	switch {
	case err != nil && ctx.Err() != nil:
		return errWaitEnded
	case isOutage:
		return fmt.Errorf("cannot reach the relay at %s: %w", l.relay, err)
	case errors.Is(err, kept.ErrUnsupported):
		return fmt.Errorf("the relay at %s refuses: %w", l.relay, err)
	}
	return err
}
