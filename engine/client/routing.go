package client

import (
	"context"
	"io"
	"net/url"
	"time"
)

// routingTimeout is short because the queue waits meanwhile.
const routingTimeout = 5 * time.Second

var errNoCommands = failure(KindUnauthorized, "", `nobody could answer, because a relay without a token routes no commands: start it with "sluice up", or set its AEP_TOKEN`)

func (l *link) mustCheckRoutingLocked() bool { return !l.mayAsk && len(l.questions) > 0 }

// checkRouting fails the open questions if the relay routes no commands. It runs before
// a connection's first question, so a client that asks nothing makes no request.
func (l *link) checkRouting(ctx context.Context) {
	l.mu.Lock()
	isDue := l.mustCheckRoutingLocked()
	l.mu.Unlock()
	if !isDue {
		return
	}
	isFutile := l.relay.routesNoCommands(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !isFutile {
		l.mayAsk = true
		return
	}
	for _, q := range l.questionsLocked() {
		if q.isConfirmed() {
			q.resolveLocked("dismissed", nil, Answer{}, errNoCommands)
		} else {
			q.endLocked(Answer{}, errNoCommands) // the writer skips it
		}
	}
}

// routesNoCommands reports whether the relay says so. After any failure, it has not.
func (r *relay) routesNoCommands(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, routingTimeout)
	defer cancel()
	response, err := r.get(ctx, "/connections", url.Values{"limit": {"0"}}, "application/json")
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxEventBytes)) // a part is no object
	return string(parseObject(text).get("relay", "control")) == "false"
}
