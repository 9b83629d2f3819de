package forward

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// attemptTimeout bounds one request, including its answer.
const attemptTimeout = 30 * time.Second

// Webhook is a destination. It is immutable.
type Webhook struct {
	Format string // json, slack or ntfy

	url       *url.URL
	file      *client.SecretFile // of the URL, or nil
	token     string
	transport *http.Transport
}

// NewWebhook returns the webhook at address. token is its bearer token, "" for
// none. An empty format is chosen by the host. roots are the certificate
// authorities to trust, nil for the system's.
func NewWebhook(address, token, format string, roots *x509.CertPool) (*Webhook, error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("the webhook's URL is not a valid http:// or https:// URL")
	}
	format = cmp.Or(format, hostFormats[strings.ToLower(u.Hostname())], "json")
	if formats[format] == nil {
		return nil, errors.New("the format is not one of json, slack, ntfy")
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: attemptTimeout, IdleConnTimeout: attemptTimeout,
		TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true,
	}
	return &Webhook{Format: format, url: u, token: token, transport: transport}, nil
}

// WithFile returns the same webhook, but each attempt reads the URL from a file,
// which now holds address.
func (w Webhook) WithFile(path, address string) *Webhook {
	w.file = client.NewSecretFile(path, address)
	return &w
}

// current returns the webhook with the URL that its file holds now. The format,
// the token and the state file belong to one host, so another needs a restart.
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
	retryAfter time.Duration
}

// errorCode matches Slack's error bodies, such as channel_not_found. No other
// body is shown, because error pages often quote the URL.
var errorCode = regexp.MustCompile(`^[a-z]{1,20}(_[a-z]{1,20}){1,6}$`)

// post makes one attempt to deliver e, whose JSON is text.
func (w *Webhook) post(ctx context.Context, e *render.Event, text []byte) result {
	w, err := w.current()
	if err != nil {
		return result{outcome: temporary, reason: err.Error()}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, fmt.Errorf("timeout after %v (fixed limit)", attemptTimeout))
	defer cancel()
	resp, err := w.roundTrip(ctx, e, text)
	if err != nil {
		return result{outcome: temporary, reason: "no answer from the webhook: " + w.conceal(client.WithoutURL(err).Error())}
	}
	defer func() { _ = resp.Body.Close() }()
	reason := fmt.Sprintf("the webhook answers %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	if body := bytes.TrimSpace(client.ReadAnswer(resp)); errorCode.Match(body) {
		reason += " (" + w.conceal(string(body)) + ")"
	}
	return result{outcomeOf(resp.StatusCode), reason, client.RetryAfter(resp.Header.Get("Retry-After"), time.Now())}
}

func (w *Webhook) roundTrip(ctx context.Context, e *render.Event, text []byte) (*http.Response, error) {
	h := http.Header{"User-Agent": {"sluice"}, "Idempotency-Key": {digest(e.Source, e.ID)}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url.String(), bytes.NewReader(formats[w.Format](h, e, text)))
	if err != nil {
		return nil, err
	}
	req.Header = h
	if w.token != "" {
		h.Set("Authorization", "Bearer "+w.token)
	} else if user := w.url.User; user != nil {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
	return w.transport.RoundTrip(req)
}

// conceal removes the webhook's secrets from text. Some services have theirs in
// the host name.
func (w *Webhook) conceal(text string) string {
	const minBytes = 4 // shorter parts would match ordinary words
	password, _ := w.url.User.Password()
	secrets := []string{w.url.RequestURI(), w.token, password, w.url.Hostname()}
	for _, secret := range append(secrets, strings.Split(w.url.Path, "/")...) {
		if len(secret) >= minBytes {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return client.Clean(text)
}

// digest returns 32 hexadecimal digits that identify a list of texts.
func digest(texts ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q", texts)))
}
