package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/codec/digest"
	"github.com/sluice-relay/sluice/codec/form"
)

const (
	maxOptions   = 16
	maxQuestions = 32 // open ones in a session
)

// Question is what [Session.Ask] asks. Without Options and Text it asks for
// permission, with the options "allow" and "deny".
type Question struct {
	Prompt  string
	Options []string // up to 16 answers to choose from
	Text    bool     // ask for free text instead
	// Fields are 1 to 16 values that an Allow must give. They exclude Options and Text.
	Fields []Field
	// Labels has the texts to show for options, by their IDs, such as {"allow": "Pay"}.
	Labels map[string]string
	// From names the only grants that may answer. Nil lets anybody answer, and any other
	// empty list is a usage error.
	From []string
	// Addressed publishes From as data.for, so that the board offers the answers only to them.
	Addressed bool
	// DigestOptional accepts answers without a digest, as other AEP programs send them.
	// Such an answer may be for a forged text.
	DigestOptional bool
	// Capture is the question's level: "metadata", "redacted" or "full", the default.
	// Nothing is redacted. A reader with a lower ceiling does not see the prompt, and can only deny.
	Capture string
	Timeout time.Duration // the default is one hour, and with a Key 14 days
	// Key makes the relay keep the question, so that any process can ask it again in a
	// session of this name, and one call takes the answer. From is then always published,
	// DigestOptional is a usage error, and Run, Step and Cause are ignored. A later call
	// with another From hands the question over to those grants. A key names one action,
	// such as a refund, and not an order that may have several.
	Key string
	// NoWait makes Ask fail with [KindPending] while the question is open. It needs a Key.
	NoWait bool
	// Repeatable lets later calls that also set it read the answer that this call takes.
	// It needs a Key.
	Repeatable bool
	// Run, Step and Cause are the question's attributes of those names. The end of its
	// run withdraws it, and a Stop of another run does not.
	Run, Step, Cause string
}

// Answer is what a person has decided.
type Answer struct {
	Allowed bool // Option is "allow"
	Option  string
	Text    string
	// Values has a checked string, float64 or bool for each of [Question.Fields]. It is nil
	// unless the answer is allowed.
	Values map[string]any
	By     string // the sender's grant, verified by the relay; empty if it has named none
}

// question is a Question that has been asked.
type question struct {
	// Immutable once it is queued.
	Question
	session         *Session
	id, kind        string
	fields          form.Fields
	text            []byte
	digest          string // of its data
	asked           time.Time
	index           int64 // how many entries were queued before it
	confirmed, done chan struct{}

	// Guarded by Client.mu until done is closed.
	answer         Answer
	err            error
	oversizeCloses int // with 1009, while it was resent alone
}

// Ask publishes a question and waits for the first valid answer, also over a restart
// of the relay. It rejects an answer that lacks the digest of this text, and one that it
// did not offer. A denial is an Answer, not an error. The question goes ahead of the
// queued events of other sessions.
//
// It fails with [KindTimeout] if nobody answers. It withdraws the question and fails
// with [KindCancelled] if ctx ends, its run or session ends or is stopped, the session is
// released, or the client is closed.
//
// With [Question.Key], the end of ctx or Close ends only the wait, and the end of a run or
// session not even that. Ask bears outages until the question expires. It fails with
// [KindRefused] and the reason "taken", "differs" or "void" if the answer is not for this
// call, and with [KindCancelled] and the reason "withdrawn" after a Stop or [Session.Withdraw].
func (s *Session) Ask(ctx context.Context, asked Question) (Answer, error) {
	c := s.client
	asked.Options = slices.Clone(asked.Options)
	asked.From = slices.Clone(asked.From)
	asked.Capture = cmp.Or(asked.Capture, "full")
	if err := asked.check(); err != nil {
		return Answer{}, err
	}
	w, err := asked.wording()
	if err != nil {
		return Answer{}, err
	}
	if !c.relay.hasToken() {
		return Answer{}, errNoToken
	}
	if asked.Key != "" {
		return s.askKept(ctx, asked, w)
	}
	q, err := s.newQuestion(asked, w)
	if err != nil {
		return Answer{}, err
	}
	if err := q.publish(ctx); err != nil {
		return Answer{}, err
	}
	isUnreachable := q.wait(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.questions[q.id] == nil:
	case ctx.Err() != nil:
		q.resolveLocked("dismissed", nil, Answer{}, cancelled(ctx))
	case isUnreachable:
		q.resolveLocked("dismissed", nil, Answer{}, c.relay.explain(c.outage))
	default:
		q.endLocked(Answer{}, failure(KindTimeout, "", "nobody answered within %v", q.Timeout))
		s.reactLocked("attention.timeout", object{"after_ms": q.Timeout.Milliseconds()},
			Attributes{"severity": "warning", "subject": q.id, "capture": "metadata"}.with("run", q.Run), nil)
	}
	return q.answer, q.err
}

// wait returns when the question has ended or expired, ctx has ended, or the relay is unreachable.
// A question that nobody could see yet expires only after [Options.Timeout].
func (q *question) wait(ctx context.Context) (isUnreachable bool) {
	c := q.session.client
	confirmed, begun := q.confirmed, time.Now()
	deadline := time.NewTimer(c.options.Timeout)
	defer deadline.Stop()
	for {
		select {
		case <-confirmed:
			confirmed = nil
			deadline.Reset(q.Timeout - time.Since(q.asked))
		case <-deadline.C:
			c.mu.Lock()
			patience := c.patienceLeftLocked(begun)
			c.mu.Unlock()
			life := q.Timeout - time.Since(q.asked)
			switch {
			case confirmed != nil && patience <= 0:
				return true
			case confirmed == nil, life <= 0:
				return false
			}
			deadline.Reset(min(patience, life))
		case <-ctx.Done():
			return false
		case <-q.done:
			return false
		}
	}
}

func (asked Question) check() error {
	distinct := slices.Compact(slices.Sorted(slices.Values(asked.Options)))
	switch {
	case asked.Prompt == "", asked.Timeout < 0:
		return usage("a question needs a prompt, and its timeout cannot be negative")
	case asked.Text && len(asked.Options) > 0:
		return usage("a question has options or takes text, not both")
	case asked.Fields != nil && (asked.Text || len(asked.Options) > 0):
		return usage("a question with fields has no options, and takes no text")
	case len(distinct) != len(asked.Options), len(distinct) > maxOptions, slices.Contains(distinct, ""):
		return usage("a question has up to %d options, which are distinct and not empty", maxOptions)
	case slices.Contains(asked.From, ""), slices.Contains(asked.From, "*"):
		return usage("From needs exact names; leave it nil to let anybody answer")
	case asked.From != nil && len(asked.From) == 0:
		return usage("From is empty, so nobody could answer; leave it nil to let anybody answer")
	case asked.Addressed && len(asked.From) == 0:
		return usage("an addressed question needs names in From")
	case !slices.Contains(approval.Levels[1:], asked.Capture):
		return usage("a question's capture is metadata, redacted or full, not %q", asked.Capture)
	case asked.Key == "" && (asked.NoWait || asked.Repeatable):
		return usage("NoWait and Repeatable need a Key")
	case asked.Key != "" && asked.DigestOptional:
		return usage("a question with a Key always needs the digest, so it cannot have DigestOptional")
	}
	return nil
}

// wording is what a person decides on.
type wording struct {
	data    object
	options []string    // their IDs
	fields  form.Fields // nil unless it is a form
}

func (asked Question) wording() (w wording, err error) {
	w = wording{data: object{"kind": "input", "prompt": asked.Prompt}, options: asked.Options}
	labels := w.options
	if !asked.Text && len(w.options) == 0 {
		w.data["kind"] = "permission"
		w.options = []string{"allow", "deny"}
		labels = []string{"Allow", "Deny"}
	}
	for id, label := range asked.Labels {
		if label == "" || !slices.Contains(w.options, id) {
			return w, usage("Labels takes texts that are not empty for the question's own options, unlike that for %.100q", id)
		}
	}
	var options []object
	for i, id := range w.options {
		options = append(options, object{"id": id, "label": cmp.Or(asked.Labels[id], labels[i])})
	}
	if options != nil {
		w.data["options"] = options
	}
	if asked.Fields != nil {
		w.fields, err = addFields(w.data, asked.Fields)
	}
	return w, err
}

func (s *Session) newQuestion(asked Question, w wording) (q *question, err error) {
	asked.Timeout = cmp.Or(asked.Timeout, time.Hour)
	asked.Options = w.options
	members := w.data
	q = &question{
		Question: asked, session: s, id: s.client.newID(), kind: members["kind"].(string), fields: w.fields, asked: time.Now(),
		confirmed: make(chan struct{}), done: make(chan struct{}),
	}
	expires := q.asked.Add(q.Timeout).Add(time.Second - 1).UTC() // rounded up
	members["expires_at"] = expires.Format(time.RFC3339)
	members["respond_via"] = []string{"control"}
	if q.Addressed {
		members["for"] = q.From
	}
	data := encode(members)
	q.digest, _ = digest.Of(data)
	attributes := Attributes{"severity": "notice", "capture": q.Capture}.with("run", q.Run).with("step", q.Step).with("cause", q.Cause)
	q.text, err = s.draft(q.id, "attention.requested", data, attributes)
	return q, err
}

func (q *question) publish(ctx context.Context) error {
	s, c := q.session, q.session.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.roomLocked(ctx, len(q.text)+positionBytes, !c.options.FailWhenFull); err != nil {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return cancelled(ctx)
	case s.released:
		return s.releasedError()
	case len(c.asking[s.name]) == maxQuestions:
		return usage("a session has at most %d open questions", maxQuestions)
	}
	if s.ended && !s.foreign {
		s.sent = nil // the relay lists no question at the position of the end
	}
	s.noteLocked("attention.requested")
	c.sendTextLocked(s.name) // before the question takes its index
	c.questions[q.id] = q
	c.asking[s.name] = append(c.asking[s.name], q)
	q.index = c.endLocked()
	q.text = s.pushLocked(pending{text: q.text, id: q.id, typ: "attention.requested", question: q})
	c.awaitLocked()
	return nil
}

func (q *question) isConfirmed() bool {
	select {
	case <-q.confirmed:
		return true
	default:
		return false
	}
}

// resolveLocked ends the question, and publishes that it is closed.
func (q *question) resolveLocked(resolution string, cause *Command, answer Answer, err error) {
	q.endLocked(answer, err)
	q.session.reactLocked("attention.resolved", object{"resolution": resolution, "latency_ms": time.Since(q.asked).Milliseconds()},
		Attributes{"severity": "notice", "subject": q.id, "capture": "metadata"}.with("run", q.Run), cause)
}

// endLocked makes Ask return, unless the question has ended already.
func (q *question) endLocked(answer Answer, err error) {
	c, name := q.session.client, q.session.name
	if c.questions[q.id] == nil {
		return
	}
	delete(c.questions, q.id)
	c.asking[name] = slices.DeleteFunc(c.asking[name], func(other *question) bool { return other == q })
	if len(c.asking[name]) == 0 {
		delete(c.asking, name)
	}
	q.answer, q.err = answer, err
	close(q.done)
}

// questionsLocked returns the open questions, the oldest first.
func (c *Client) questionsLocked() []*question {
	return slices.SortedFunc(maps.Values(c.questions), func(a, b *question) int { return cmp.Compare(a.index, b.index) })
}

// withdrawLocked aborts the session's replies, withdraws its questions and cancels its runs,
// but not those of a successor.
func (s *Session) withdrawLocked(why string) {
	s.client.abortLocked(s.name, func(w *ReplyWriter) bool { return w.session == s })
	for _, q := range slices.Clone(s.client.asking[s.name]) {
		if q.session == s {
			q.resolveLocked("dismissed", nil, Answer{}, withdrawn(why))
		}
	}
	for _, r := range slices.Clone(s.client.runs[s.name]) {
		if r.session == s {
			r.shutDownLocked(why)
		}
	}
}

// dismissLocked withdraws questions, so that Ask fails with err. Cause may be nil.
func dismissLocked(questions []*question, cause *Command, err error) {
	for _, q := range slices.Clone(questions) {
		q.resolveLocked("dismissed", cause, Answer{}, err)
	}
}

func withdrawn(why string) error {
	return failure(KindCancelled, "", "the question was withdrawn: %s", why)
}
