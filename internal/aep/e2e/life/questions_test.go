package life

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/digest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// question is the model of a kept question.
type question struct {
	fleet, asker, key string
	prompt            string
	size              int           // of the rest of its text
	timeout           time.Duration // 0 for the default, which outlasts a life
	from              []string
	isForApprover     bool // nobody else may answer
	handovers         int

	// What the relay has said of it.
	session    string
	expires    time.Time
	id, digest string // of its attention.requested; empty for one that nobody answers

	state      string
	by         string // who has answered
	hasSettled bool   // its record was seen in a final state
}

func (q *question) String() string {
	return fmt.Sprintf("%s/%s/%s (%s, %d bytes, %s)", q.fleet, q.asker, q.key, q.state, q.size, q.session)
}

func (q *question) isLive() bool { return q.state == "open" || q.state == "answered" }

// mayBeGone reports whether the relay may have dropped the record by then (R5025).
func (q *question) mayBeGone(at time.Time) bool { return at.After(q.expires.Add(shortAge)) }

func wording(prompt string, size int) string {
	const options = `[{"id":"allow","label":"Allow"},{"id":"deny","label":"Deny"}]`
	return `{"kind":"permission","prompt":"` + prompt + `","options":` + options + `,"context":{"diff":"` + strings.Repeat("x", size) + `"}}`
}

// outcome is the reply to POST /questions.
type outcome struct {
	State     string    `json:"state"`
	Session   string    `json:"session"`
	ExpiresAt time.Time `json:"expires_at"`
	By        string    `json:"by"`
	Answer    struct {
		Option string `json:"option"`
	} `json:"answer"`
}

// put is one call of a worker's ask.
func (l *life) put(q *question) (got outcome) {
	l.t.Helper()
	l.call("a question can be asked", l.asking(q), &got)
	return got
}

func (l *life) asking(q *question) request {
	members := object{"session": q.asker, "key": q.key, "agent": agent, "taker": unique(), "timeout_ms": q.timeout.Milliseconds()}
	if q.from != nil {
		members["from"] = q.from
	}
	body := `{"data":` + wording(q.prompt, q.size) + "," + encode(members)[1:]
	return request{l.token(q.fleet, worker), "POST /questions", body}
}

// open asks a new question, and adds it to the model. The approver reads one that will stay.
func (l *life) open(q *question) *question {
	q.prompt = cmp.Or(q.prompt, unique())
	q.isForApprover = l.hasOwners || q.from != nil
	q.state = "open"
	got := l.put(q)
	q.session = got.Session
	q.expires = got.ExpiresAt
	l.must("a new question is open", unless(got.State == "open" || time.Now().After(q.expires), "%v is %s", q, got.State))
	l.questions = append(l.questions, q)
	l.hasAsked = true
	if q.timeout == 0 {
		l.readCard(q)
	}
	return q
}

// readCard waits for the request of a round that the model does not know yet.
func (l *life) readCard(q *question) {
	l.soon("a new question's text can be read", func() error {
		asked, err := l.anyNode().text(l.token(q.fleet, approver), q)
		if err = cmp.Or(err, unless(asked.ID != q.id, "%v is still in its last round", q)); err == nil {
			q.id = asked.ID
			q.digest, _ = digest.Of(asked.Data)
		}
		return err
	})
}

// handOver names somebody else, which sets an Allow aside, and then the approver again (R5029).
// 1.13 would ignore that.
func (l *life) handOver(string) {
	q := l.pick("open", "answered")
	if q == nil || q.from == nil || q.handovers == 3 || slices.Contains(l.programs, l.previous) {
		return
	}
	q.handovers++
	old := q.response("allow")
	for _, from := range [][]string{{unique()[:8]}, {approver, unique()[:8]}} {
		q.from = from
		got := l.put(q)
		l.must("a call hands a question over", unless(got.State == "open", "%v: %+v", q, got))
		l.readCard(q)
	}
	q.state = "open"
	l.wantRefusal("an Allow for an earlier round is refused", q, approver, old)
}

// openUnderFreeKey takes the lowest key that the model lacks, so a forgotten one is soon used again.
func (l *life) openUnderFreeKey(q *question) {
	for i := 0; q.key == "" || slices.ContainsFunc(l.questions, q.hasKeyOf); i++ {
		q.asker = l.job(i % 3)
		q.key = fmt.Sprint("order-", i)
	}
	if l.random.IntN(2) == 0 {
		q.from = []string{approver}
	}
	l.open(q)
}

func (q *question) hasKeyOf(other *question) bool {
	return q.fleet == other.fleet && q.asker == other.asker && q.key == other.key
}

func (l *life) ask(fleet string) {
	l.openUnderFreeKey(&question{fleet: fleet, size: oneOf(l.random, 0, 0, 3000)})
}

// askLarge asks with more text than a list of sessions shows (R60), or than a summary keeps (R845).
func (l *life) askLarge(fleet string) {
	l.openUnderFreeKey(&question{fleet: fleet, size: oneOf(l.random, 20_000, 50_000, 65_100)})
}

func (l *life) askBriefly(fleet string) {
	l.openUnderFreeKey(&question{fleet: fleet, timeout: 1500 * time.Millisecond})
	time.Sleep(oneOf(l.random, 0, 2*time.Second))
}

// flood asks more than the fleet's share of the summaries holds, which evicts its earlier questions (R845).
// The other fleets take their shares with ordinary questions, which cost less. It then deletes the asking
// session, so that there is room again.
func (l *life) flood(fleet string) {
	const overShare = 52
	for _, other := range fleets {
		if other != fleet {
			l.leaveOpen(other, overShare, bulkyBytes)
		}
	}
	asker, prompt := fmt.Sprint("flood", l.next()), unique()
	for i := range overShare {
		l.open(&question{fleet: fleet, asker: asker, key: fmt.Sprint(i), prompt: prompt, size: bulkyBytes, timeout: time.Hour})
	}
	l.deleteNamed(fleet, asker)
}

// pick returns a question in one of these states that will not expire, or nil.
func (l *life) pick(states ...string) *question {
	found := slices.DeleteFunc(slices.Clone(l.questions), func(q *question) bool { return q.timeout != 0 || !slices.Contains(states, q.state) })
	if len(found) == 0 {
		return nil
	}
	return oneOf(l.random, found...)
}

func (l *life) endQuestions(state string, isEnded func(*question) bool) {
	for _, q := range l.questions {
		if isEnded(q) {
			q.state = state
		}
	}
}

func (q *question) response(option string) relaytest.Event {
	c := relaytest.Command("control.attention.respond", q.session)
	c.ID = unique()
	c.Subject = q.id
	c.Cause = q.id
	c.Data = encode(object{"answer": object{"option": option}, "sluicedigests": []string{q.digest}})
	return c
}

func (l *life) respond(q *question, grant, option string) {
	c := q.response(option)
	l.soon("a question can be answered", func() error {
		reply, err := l.anyNode().command(l.token(q.fleet, grant), c)
		return cmp.Or(err, unless(reply.Type == "control.accepted", "%v: %+v", q, reply))
	})
	q.state = map[string]string{"allow": "answered", "deny": "denied"}[option]
	q.by = grant
}

// wantRefusal sends an answer that must not count. The next check shows that the question is still open.
func (l *life) wantRefusal(promise string, q *question, grant string, c relaytest.Event) {
	l.soon(promise, func() error {
		reply, err := l.anyNode().command(l.token(q.fleet, grant), c)
		return cmp.Or(err, unless(reply.Type == "control.rejected" || reply.Code == "unauthorized", "%v: %+v", q, reply))
	})
}

func (l *life) answer(string) {
	if q := l.pick("open"); q != nil {
		l.respond(q, approver, oneOf(l.random, "allow", "allow", "deny"))
	}
}

// misanswer allows another question, or another text.
func (l *life) misanswer(string) {
	if q := l.pick("open"); q != nil {
		other := *q
		*oneOf(l.random, &other.id, &other.digest) = strings.Repeat("0", len(q.digest))
		l.wantRefusal("a wrong answer is refused", q, approver, other.response("allow"))
	}
}

func (l *life) take(string) {
	if q := l.pick("answered"); q != nil {
		l.takeOnce(q)
	}
}

func (l *life) takeOnce(q *question) {
	first, second := l.put(q), l.put(q)
	l.must("an Allow is handed out once", errors.Join(
		unless(first.State == "answered" && first.Answer.Option == "allow" && first.By == q.by, "%v: the first call gets %+v", q, first),
		unless(second.State == "taken", "%v: the second call gets %+v", q, second),
	))
	q.state = "taken"
}

func (l *life) withdraw(string) {
	if q := l.pick("open", "answered"); q != nil {
		l.giveUp(q)
	}
}

// giveUp withdraws a live question, unless 1.13 has voided it for its approver's sake.
func (l *life) giveUp(q *question) {
	var got outcome
	line := fmt.Sprintf("DELETE /questions?session=%s&key=%s", q.asker, q.key)
	l.call("a question can be withdrawn", request{l.token(q.fleet, worker), line, ""}, &got)
	q.state = "withdrawn"
	if got.State == "void" && slices.Contains(l.programs, l.previous) {
		q.state = got.State
	}
}

// finishQuestions allows and takes all of a fleet's questions that will not expire.
func (l *life) finishQuestions(fleet string) {
	for _, q := range l.questions {
		if q.fleet == fleet && q.timeout == 0 {
			l.finish(q)
		}
	}
}

func (l *life) finish(q *question) {
	if q.state == "open" {
		l.respond(q, approver, "allow")
	}
	if q.state == "answered" {
		l.takeOnce(q)
	}
}

// probeQuestions takes a new question from its asking to its take, once a step has asked one.
func (l *life) probeQuestions(fleet string) {
	if l.hasAsked {
		l.finish(l.open(&question{fleet: fleet, asker: fmt.Sprint("prober", l.next()), key: "probe"}))
	}
}
