package forward

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// attemptTimeout is how long an upload may make no progress, and then how long its answer may take.
const attemptTimeout = 30 * time.Second

// Webhook is a destination. It is immutable.
type Webhook struct {
	Format string // json, slack, discord or ntfy

	url       *url.URL
	file      *client.SecretFile // of the URL, or nil
	path      string             // of file
	token     string
	board     Board
	transport *http.Transport
}

// NewWebhook returns the webhook at address. token is its bearer token, "" for
// none. An empty format is chosen by the host. roots are the certificate
// authorities to trust, nil for the system's.
func NewWebhook(address, token, format string, roots *x509.CertPool) (*Webhook, error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("the webhook's URL is not a valid http:// or https:// URL")
	}
	format = cmp.Or(format, hostFormats[strings.ToLower(u.Hostname())], "json")
	if formats[format] == nil {
		return nil, errors.New("the format is not one of json, slack, ntfy, discord")
	}
	t := transport.UseProxy(&http.Transport{
		TLSHandshakeTimeout: attemptTimeout, IdleConnTimeout: attemptTimeout,
		TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true,
	})
	return &Webhook{Format: format, url: u, token: token, transport: t}, nil
}

// WithFile returns the same webhook, but each attempt reads the URL from a file,
// which now holds address.
func (w Webhook) WithFile(path, address string) *Webhook {
	w.file = client.NewSecretFile(path, address)
	w.path = path
	return &w
}

// WithBoard returns the same webhook, but a question's message has its address.
func (w Webhook) WithBoard(b Board) *Webhook {
	w.board = b
	return &w
}

// current returns the webhook with the URL that its file holds now. The format
// and the token belong to one host, so another needs a restart.
func (w Webhook) current() (*Webhook, error) {
	if w.file == nil {
		return &w, nil
	}
	u, err := url.Parse(w.file.Read())
	if err != nil || u.Scheme != w.url.Scheme || u.Host != w.url.Host {
		return nil, errors.New("the webhook's file no longer holds a URL of the same host; correct it, or restart")
	}
	w.url = u
	return &w, nil
}

// outcome classifies an attempt.
type outcome uint8

const (
	accepted   outcome = iota
	temporary          // a later attempt may succeed
	badEvent           // the webhook refuses this event
	badWebhook         // it would probably refuse any event
)

func outcomeOf(status int) outcome {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return temporary
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired, http.StatusGone:
		return badWebhook
	}
	switch status / 100 {
	case 2:
		return accepted
	case 4:
		return badEvent
	case 5:
		return temporary
	}
	return badWebhook
}

// result is what came of an attempt.
type result struct {
	outcome    outcome
	reason     string // safe to log
	doubtful   bool   // accepted, but the answer looks like a failure
	timedOut   bool
	retryAfter time.Duration
}

// post makes one attempt to deliver e, whose JSON is text. timeouts is how many earlier ones have timed out.
func (w *Webhook) post(ctx context.Context, e *render.Event, text []byte, timeouts int) result {
	w, err := w.current()
	if err != nil {
		return result{outcome: temporary, reason: err.Error()}
	}
	header := http.Header{"User-Agent": {"sluice"}, "Idempotency-Key": {keyOf(e, e.ID)}}
	body := formatAt(w.Format, w.url)(header, e, text, w.board.link(e))
	timeout := max(attemptTimeout, client.UploadTime(len(body), timeouts))
	errSilent := fmt.Errorf("timeout after %v (fixed limit)", timeout.Round(time.Second))
	ctx, cancel := client.WithSilenceTimeout(ctx, timeout, errSilent)
	defer cancel()
	resp, err := w.roundTrip(ctx, header, body)
	if err != nil {
		reason := "no answer from the webhook: " + w.conceal(client.WithoutURL(err).Error())
		return result{outcome: temporary, reason: reason, timedOut: context.Cause(ctx) == errSilent}
	}
	defer func() { _ = resp.Body.Close() }()
	// The status stands without the body, which a webhook could trickle for days.
	defer time.AfterFunc(attemptTimeout, cancel).Stop()
	reason := fmt.Sprintf("the webhook answers %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	outcome, said := outcomeOf(resp.StatusCode), readReply(w.Format, client.ReadAnswer(resp))
	if outcome == accepted && said.failed {
		outcome, reason = said.outcome(), reason+", but does not confirm the delivery"
	}
	doubtful := outcome == accepted && said.doubtful
	if doubtful {
		reason += " with a body that looks like a failure"
	}
	if said.reason != "" && (outcome != accepted || doubtful) {
		reason += " (" + w.conceal(said.reason) + ")"
	}
	retryAfter := client.RetryAfter(resp.Header.Get("Retry-After"), time.Now())
	return result{outcome: outcome, reason: reason, doubtful: doubtful, retryAfter: retryAfter}
}

func (w *Webhook) roundTrip(ctx context.Context, h http.Header, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if w.Format == "discord" {
		// Otherwise Discord reports success even if it does not save the message (R4897).
		query := req.URL.Query()
		query.Set("wait", "true")
		req.URL.RawQuery = query.Encode()
	}
	req.Header = h
	if w.token != "" {
		h.Set("Authorization", "Bearer "+w.token)
	} else if user := w.url.User; user != nil {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
	return client.Observe(w.transport).RoundTrip(req)
}

// conceal removes the webhook's secrets from text, which may quote any part of the
// request, encoded or not. Some services have theirs in the host name.
func (w *Webhook) conceal(text string) string {
	const minBytes = 4 // shorter parts would match ordinary words
	password, _ := w.url.User.Password()
	host, _, _ := strings.Cut(w.url.Hostname(), ".")
	secrets := []string{w.url.RequestURI(), w.token, password, w.url.User.Username(), w.url.Hostname()}
	if user := w.url.User; user != nil {
		secrets = append(secrets, base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if len(host) > len("discordapp") { // more than the name of a service
		secrets = append(secrets, host)
	}
	for _, part := range []string{w.url.Path, w.url.EscapedPath(), w.url.RawQuery} {
		secrets = append(secrets, strings.FieldsFunc(part, func(r rune) bool { return strings.ContainsRune("/&=", r) })...)
	}
	for _, values := range w.url.Query() {
		secrets = append(secrets, values...)
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one may contain another
	for _, secret := range secrets {
		if len(secret) >= minBytes {
			text = strings.ReplaceAll(strings.ReplaceAll(text, secret, "***"), url.QueryEscape(secret), "***")
		}
	}
	return client.Clean(text)
}

// keyOf identifies the event with that ID from e's source and session, in e's fleet if that is
// known (R4872).
func keyOf(e *render.Event, id string) string {
	return digest(e.Source, id, e.KnownFleet(), e.Session)
}

// keysOf returns keyOf, and what that was while the relay named no fleet.
func keysOf(e *render.Event, id string) []string {
	return []string{keyOf(e, id), digest(e.Source, id, "", e.Session)}
}

// oldKeyOf is the key without the session, which a state may have in place of keyOf.
func oldKeyOf(e *render.Event, id string) string {
	if e.Fleet == "" {
		return digest(e.Source, id)
	}
	return digest(e.Source, id, e.Fleet)
}

// urlDigest identifies the URL that is in use, without revealing it.
func (w *Webhook) urlDigest() string { return digest(w.url.String())[:12] }

// digest returns 32 hexadecimal digits that identify a list of texts.
func digest(texts ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q", texts)))
}
