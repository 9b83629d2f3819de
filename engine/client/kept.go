package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"github.com/sluice-relay/sluice/engine/client/kept"
	"github.com/sluice-relay/sluice/engine/client/transport"
)

// askKept is [Session.Ask] for a checked question with a key.
func (s *Session) askKept(ctx context.Context, asked Question, w wording) (Answer, error) {
	c := s.client
	q := kept.Question{
		Session: s.name, Key: asked.Key, Agent: c.options.Agent, Data: w.data, Capture: asked.Capture, Attributes: object{},
		From: asked.From, Timeout: asked.Timeout, NoWait: asked.NoWait, Repeatable: asked.Repeatable,
	}
	for name, text := range s.origin.Load().attributes {
		q.Attributes[name] = json.RawMessage(text)
	}
	result, err := c.callKept(ctx, asked.Key, func(ctx context.Context, link kept.Link) (kept.Result, error) {
		return kept.Ask(ctx, link, q, c.options.Timeout)
	})
	if err != nil {
		return Answer{}, err
	}
	kind, reason := KindRefused, result.State
	switch result.State {
	case kept.Answered:
		answer := Answer{Allowed: result.Answer.Option == "allow", Option: result.Answer.Option, Text: result.Answer.Text, By: result.By}
		if answer, err = answer.withValues(w.fields, value(result.Answer.Values)); err != nil {
			return Answer{}, failure(KindRefused, "invalid", "the relay's answer does not fit the question: %w", err)
		}
		return answer.among(w.options, result.By)
	case kept.Open:
		kind = KindPending
		reason = KindPending
	case kept.Expired:
		kind = KindTimeout
	case kept.Withdrawn:
		kind = KindCancelled
	}
	return Answer{}, failure(kind, reason, "%s", result.Meaning())
}

// Withdraw ends the session's question with this [Question.Key], unless its answer has been
// taken. It returns the state afterwards: "withdrawn", or "taken", "denied", "expired" or
// "void" if the question had ended. An unknown key fails with [KindRefused] and the reason "unknown".
func (s *Session) Withdraw(ctx context.Context, key string) (state string, err error) {
	c := s.client
	result, err := c.callKept(ctx, key, func(ctx context.Context, link kept.Link) (kept.Result, error) {
		return kept.Withdraw(ctx, link, s.name, key, c.options.Timeout)
	})
	return result.State, err
}

// callKept runs a call until Close, and returns its failure as an *Error.
func (c *Client) callKept(caller context.Context, key string, call func(context.Context, kept.Link) (kept.Result, error)) (kept.Result, error) {
	switch err := kept.CheckKey(key); {
	case err != nil:
		return kept.Result{}, usage("%w", err)
	case c.life.Err() != nil:
		return kept.Result{}, errClosed
	case !c.relay.hasToken():
		return kept.Result{}, errNoToken
	}
	ctx, cancel := c.untilClose(caller)
	defer cancel(nil)
	result, err := call(ctx, &keptLink{client: c, tries: attempts{relay: c.relay}})
	outage, isOutage := errors.AsType[*kept.Outage](err)
	switch {
	case err == nil:
	case caller.Err() != nil:
		err = cancelled(caller)
	case c.life.Err() != nil:
		err = failure(KindCancelled, "", "the client was closed, which ends only the wait")
	case isOutage:
		err = c.relay.explain(outage.Cause)
	case errors.Is(err, kept.ErrUnsupported):
		err = failure(KindRefused, "unsupported", "the relay at %s refuses: %v", c.relay.route(), err)
	}
	return result, err
}

// keptLink is the [kept.Link] of one call.
type keptLink struct {
	client *Client
	tries  attempts
	method string // of the last request
}

func (l *keptLink) Send(ctx context.Context, method string, query url.Values, body []byte) (*http.Response, error) {
	r := l.client.relay
	l.method = method
	token, err := r.token(ctx, true)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, method, r.URL+kept.Path, bytes.NewReader(body))
	if err != nil {
		return nil, usage("%w", err)
	}
	request.URL.RawQuery = query.Encode()
	request.Header = headerWith(token)
	kept.Describe(request.Header)
	response, err := r.pool.RoundTrip(request)
	return response, transport.WithSchemeAdvice(err)
}

func (l *keptLink) Refusal(response *http.Response) error {
	err := statusErrorOf(response)
	switch e := l.client.relay.verdict(err); {
	case e == nil || !e.fromRelay:
	case e.status == http.StatusConflict && l.method == http.MethodDelete:
		return failure(KindRefused, "unknown", "the relay at %s refuses: %v", l.client.relay.route(), e)
	case e.status == http.StatusForbidden && e.code == "": // such as another asker's key, which no renewal mends
		return &finalError{l.client.relay.denial(err)}
	}
	return err
}

// finalError ends a call even if its token can be renewed.
type finalError struct{ error }

func (l *keptLink) Retry(ctx context.Context, err error) error {
	r := l.client.relay
	if final, ok := err.(*finalError); ok {
		return final.error
	}
	if final := l.tries.final(err); final != nil {
		return final
	}
	if l.tries.isLockedOut() {
		return r.explain(err)
	}
	if l.tries.isNews {
		l.client.problems.report(r.explain(err))
	}
	l.tries.pause(ctx, err)
	return nil
}

func (l *keptLink) Worked() { l.tries.succeeded() }
