package aepcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// questionDiffers explains approval.ReasonQuestionDiffers.
const questionDiffers = "control: your answer was not applied, because the relay holds a text for this question " +
	"that the agent did not ask; somebody may have forged it. Read and answer the question in the agent's own window"

// questionConflicts explains sessions.ErrConflict.
const questionConflicts = "control: nothing was sent, because the question has come with more than one text, and one may be forged. " +
	"Deny it with --option deny (for a form, --option decline), or answer it in the agent's own window"

const textsUnread = "warning: cannot read all texts of the question, so a forged one may go unnoticed: %v"

// textMissing follows sessions.ErrNoText.
const textMissing = `so nothing was sent; without the text, a question can only be denied. "sluice sessions" lists the open questions`

// readByID reads every text that the session holds under the question's ID, because the user
// may have read any of them. On a terminal, it shows the text and asks whether to go on (R1741).
// It fails if the answer must not be sent.
func (a *app) readByID(ctx context.Context, cmd *cli.Command, relay *client.Relay, o publish.Order) (sessions.Reading, error) {
	lookup, cancel := context.WithTimeout(ctx, o.Window)
	defer cancel()
	reading := sessions.Reading{ID: o.Subject}
	err := reading.Fetch(lookup, relay, o.Session)
	_, _, refusal := reading.Bind(o.Data)
	switch {
	case ctx.Err() != nil:
		return reading, errInterruptedEarly
	case err != nil && errors.Is(refusal, sessions.ErrNoText):
		return reading, fmt.Errorf("cannot read the question's text, so nothing was sent: %w", err)
	case err != nil:
		o.Notice(fmt.Sprintf(textsUnread, err))
	}
	if refusal != nil || reading.Digest == "" || cmd.Bool(orderYes) || !cmdline.CanAsk(cmd) {
		return reading, refusal
	}
	a.showSessions(reading.Shown(o.Session))
	if yes, _ := a.Decide(ctx, cmd, confirmation(o), false); !yes {
		return reading, errNotSent
	}
	return reading, nil
}

// confirmation is what the user is asked before an answer is sent.
func confirmation(o publish.Order) string {
	return "Send your answer to question " + render.Escape(o.Subject) + "?"
}

// readListed reads a listed question, and looks for another text in the session's buffer.
func (a *app) readListed(ctx context.Context, cmd *cli.Command, s sessions.Session, id string) sessions.Reading {
	reading := sessions.Reading{ID: id}
	reading.AddListed(s)
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	relay, err := a.Relay(cmd)
	if err == nil {
		err = reading.FetchBuffered(ctx, relay, s.Name)
	}
	if err != nil {
		fmt.Fprintf(a.Stderr, "%s: "+textsUnread+"\n", cmd.FullName(), err)
	}
	return reading
}

// sendAnswer binds an answer to what was read, and sends it. If the agent has asked
// something else, a denial follows without its digest (R2507).
func sendAnswer(ctx context.Context, relay *client.Relay, o publish.Order, reading sessions.Reading) (publish.Result, error) {
	data, capture, err := reading.Bind(o.Data)
	if err != nil {
		return publish.Result{}, err
	}
	bound := o
	bound.Data, bound.Capture = data, cmp.Or(capture, o.Capture)
	denial := sessions.Denial(o.Data)
	if denial == nil || capture == "" {
		return publish.Command(ctx, relay, bound)
	}
	bound.Decided = func(r publish.Result) {
		if !r.Differs && o.Decided != nil {
			o.Decided(r)
		}
	}
	r, err := publish.Command(ctx, relay, bound)
	if err != nil || !r.Differs {
		return r, err
	}
	o.Notice("warning: the agent did not ask the text that the relay holds, which may be forged; denying what it did ask")
	o.ID, o.Data = r.ID+"-unbound", denial // the agent repeats its decision on a known ID
	return publish.Command(ctx, relay, o)
}
