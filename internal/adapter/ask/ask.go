package ask

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/outbox"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// firstContact is the default of Config.FirstContact. A wrong address must not cost a job
	// the whole timeout.
	firstContact = 30 * time.Second
	// lastWords is how long the relay has to take the outcome.
	lastWords = 5 * time.Second
	// probeTimeout bounds the request for the relay's settings.
	probeTimeout = 2 * time.Second
)

// Errors of Run.
var (
	ErrTimeout     = errors.New("nobody answered")
	ErrInterrupted = errors.New("interrupted before an answer came")
	errNoCommands  = errors.New(`the relay has no token, so nobody could answer; start it with "sluice up", or with AEP_TOKEN`)
)

// Config says how to ask.
type Config struct {
	Relay    *client.Relay
	Names    adapter.Settings // decides the project and the person
	Redactor *redact.Redactor
	// Notice gets sentences about progress and outages, from any goroutine.
	Notice func(string)
	// FirstContact is how long the relay may take no part of the question. 0 means 30 s.
	FirstContact time.Duration
}

// eventOf reduces a draft to the level "redacted" (R2257).
func (c Config) eventOf(d hooks.Draft) outbox.Event {
	c.Names.Capture = "redacted"
	c.Names.AttentionCapture = "redacted"
	event, _ := c.Names.EventOf(d, hooks.InquiryAgent, c.Redactor, time.Now()) // only titles are left out
	return event
}

// asker is the state of one call of Run. One goroutine uses it.
type asker struct {
	Config
	inquiry *hooks.Inquiry
	link    *link
	acks    adapter.Acks
	source  string
	seq     int
	opening [][]byte // the events up to the question
	unowned bool     // the question names who may answer, and an owner would keep them out

	// The outcome, once closed is set.
	closed  bool
	verdict hooks.Verdict
	err     error
}

// Run asks, and returns what a person has decided. If ctx ends first, it withdraws the
// question and returns ErrInterrupted. ErrTimeout means that the relay took the
// question, but no answer came within q.Timeout, which must be positive.
func Run(ctx context.Context, q hooks.Query, cfg Config) (hooks.Verdict, error) {
	// With outbox.NewID, concurrent calls would queue at its lock, for minutes in a starved process.
	newID := outbox.NewIDs()
	// Other askers on this machine must not make a dead one count as heard (R2256).
	source, host := adapter.Source(hooks.InquiryAgent + "/" + newID())
	a := &asker{Config: cfg, source: source, link: openLink(cfg.Relay, host, cfg.Notice)}
	defer func() { a.link.abandon() }()
	// The link connects meanwhile, but publishes nothing that nobody could answer (R4253). If there
	// is room for only one connection, the request goes first.
	probe, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	gaveWay := false
	probe = client.WithRelease(probe, func() {
		a.link.abandon()
		gaveWay = true
	})
	if adapter.RefusesCommands(probe, cfg.Relay) {
		return hooks.Verdict{}, errNoCommands
	}
	if gaveWay {
		a.link = openLink(cfg.Relay, host, cfg.Notice)
	}

	inquiry, drafts := hooks.NewInquiry(q, hooks.Options{NewID: newID, Owner: cfg.Names.Owner}, time.Now())
	a.inquiry = inquiry
	a.unowned = len(q.For) > 0
	a.opening = a.publish(drafts)
	if a.closed {
		return a.verdict, a.err
	}
	inquiry.Published(a.opening[len(a.opening)-1])
	if a.await(ctx, q.Timeout, drafts[0].Session) {
		a.finish()
	}
	return a.verdict, a.err
}

// await serves the question until it is closed, and reports whether the relay can be told.
func (a *asker) await(ctx context.Context, timeout time.Duration, session string) (tell bool) {
	deadline, lastContact := time.After(timeout), time.Now().Add(timeout+lastWords)
	patience := cmp.Or(a.FirstContact, firstContact)
	awaitContact := func() <-chan time.Time { return time.After(min(patience, time.Until(lastContact))) }
	contact := awaitContact()
	for !a.closed {
		expired := deadline
		if contact != nil { // a question that nobody could see does not time out
			expired = nil
		}
		select {
		case c := <-a.link.commands:
			a.command(c)
		case <-a.link.reconnected:
			if a.link.hasRoom() {
				a.link.send(a.opening...)
			}
		case <-a.link.progress:
			switch {
			case contact == nil:
			case a.link.settled.Load() < int64(len(a.opening)):
				contact = awaitContact()
			default:
				contact = nil
				a.Notice(fmt.Sprintf("waiting up to %v for an answer in session %s", timeout, session))
			}
		case <-contact:
			a.close(fmt.Errorf("the relay at %s did not take the question", a.Relay), a.inquiry.Withdraw)
			return a.link.connected.Load()
		case <-expired:
			a.close(fmt.Errorf("%w within %v", ErrTimeout, timeout), a.inquiry.Timeout)
		case <-ctx.Done():
			a.close(ErrInterrupted, a.inquiry.Withdraw)
			return a.link.connected.Load()
		case <-a.link.done:
			a.err = a.link.err
			return false
		}
	}
	return true
}

// close ends the question without an answer.
func (a *asker) close(why error, events func(time.Time) []hooks.Draft) {
	a.closed, a.err = true, why
	a.publish(events(time.Now()))
}

// finish waits until the relay has the outcome, and meanwhile answers further commands.
func (a *asker) finish() {
	late := time.After(lastWords)
	for a.link.settled.Load() < a.link.sent || len(a.link.commands) > 0 {
		select {
		case c := <-a.link.commands:
			a.command(c)
		case <-a.link.progress:
		case <-a.link.done:
			a.Notice(fmt.Sprintf("the relay may still show the question: %v", a.link.err))
			return
		case <-late:
			a.Notice("the relay may still show the question: it has not confirmed the outcome")
			return
		}
	}
	a.link.close(late)
}

// command acts on a command once, and answers its retries with the same acknowledgement.
func (a *asker) command(c command) {
	if !a.link.hasRoom() {
		return // its sender retries
	}
	if ack, retried := a.acks.Find(c.text); retried {
		a.link.send(ack.Text)
		return
	}
	drafts, verdict := a.inquiry.Command(c.text, c.sender, time.Now())
	if verdict != nil {
		a.closed, a.verdict = true, *verdict
	}
	if texts := a.publish(drafts); len(texts) > 0 {
		a.acks.Add(c.text, adapter.Ack{Text: texts[0]})
	}
}

// publish sends the drafts and returns their texts.
func (a *asker) publish(drafts []hooks.Draft) (texts [][]byte) {
	for _, d := range drafts {
		event := a.eventOf(d)
		if data, ok := event.Data.(map[string]any); ok && d.Data["for"] != nil {
			// Redacted as an email address, a name would hide the answers from its own bearer.
			data["for"] = d.Data["for"]
		}
		event.Extra[aep.AttrExclusive] = true
		if a.unowned {
			event.Extra[aep.AttrUnowned] = true
		}
		event.Extra["seq"] = a.seq
		a.seq++
		text, err := event.Encode(a.source, hooks.InquiryAgent)
		if err != nil {
			a.closed, a.err = true, err
			return nil
		}
		texts = append(texts, text)
	}
	a.link.send(texts...)
	return texts
}
