package life

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// guest is the fleet with signed tokens. The access file does not name it, so it can be retired.
const guest = "green"

var fleets = []string{"blue", "red", guest}

// The grants of each fleet. Where there are owners, the worker's sessions are the approver's.
const (
	approver      = "ada"
	worker        = "ada/adapter"
	teammate      = "bob"
	foreignWorker = "bob/adapter"
)

var rights = map[string][]string{
	approver: {"observe", "control"}, worker: {"publish"},
	teammate: {"observe", "control"}, foreignWorker: {"publish"},
}

// access is what the access file says, and who has which token.
type access struct {
	operator   string // a plain token
	signer     *signed.Signer
	tokens     map[holder]string
	approverID []string // of the guest's approver's tokens that are not revoked
	revokedIDs []string
	revoked    []string // tokens
	hasOwners  bool
	limits     string
	erasedAt   map[string]time.Time // the fleets with the key "erased"
}

type holder struct{ fleet, grant string }

func (l *life) token(fleet, grant string) string { return l.tokens[holder{fleet, grant}] }

func (l *life) accessFile() string { return filepath.Join(l.home, "access.toml") }

func (l *life) grantAccess() {
	private, public, err := signed.GenerateKey()
	l.must("a key can be made", errors.Join(err, os.WriteFile(filepath.Join(l.home, "key.pub"), public, 0o600)))
	l.signer, err = signed.NewSigner(private)
	l.must("a key can be made", err)
	l.operator = unique()
	l.tokens = map[holder]string{}
	l.erasedAt = map[string]time.Time{}
	for _, fleet := range fleets {
		l.issueAll(fleet)
	}
	l.reload()
}

func (l *life) issueAll(fleet string) {
	for grant := range rights {
		l.issue(fleet, grant)
	}
}

// issue gives a grant a new token. A listed one works after the next reload.
func (l *life) issue(fleet, grant string) {
	token := unique()
	if fleet == guest {
		now := time.Now()
		claims := signed.Claims{ID: unique(), Subject: grant, Fleet: fleet, May: rights[grant], IssuedAt: now, Expires: now.Add(24 * time.Hour)}
		var err error
		token, err = l.signer.Sign(claims)
		l.must("a token can be signed", err)
		if grant == approver {
			l.approverID = append(l.approverID, claims.ID)
		}
	}
	l.tokens[holder{fleet, grant}] = token
}

// reload writes the access file, and waits until each node has loaded it.
func (l *life) reload() {
	var text strings.Builder
	fmt.Fprintf(&text, "[fleet_defaults]\nbuffer_bytes = '1MiB'\nowners = %t\n%s", l.hasOwners, l.limits)
	for fleet, at := range l.erasedAt {
		fmt.Fprintf(&text, "[fleet.%s]\nerased = %s\n", fleet, at.Format(time.RFC3339Nano))
	}
	fmt.Fprintf(&text, "[[issuer]]\nkeys = 'key.pub'\nrevoked_ids = %s\n", encode(l.revokedIDs))
	const grant = "[[grant]]\nname = %q\nfleet = %q\nmay = %s\ntoken = %q\n"
	for h, token := range l.tokens {
		if h.fleet != guest {
			fmt.Fprintf(&text, grant, h.grant, h.fleet, encode(rights[h.grant]), token)
		}
	}
	witness := unique()
	fmt.Fprintf(&text, grant, "witness", "*", `["observe"]`, witness)

	draft := l.accessFile() + ".new"
	l.must("the access file can be written", errors.Join(os.WriteFile(draft, []byte(text.String()), 0o600), os.Rename(draft, l.accessFile())))
	for _, n := range l.nodes {
		l.must("the relay runs", n.Signal(syscall.SIGHUP))
		l.soon("the access file is reloaded", func() error { return n.try(request{witness, "GET /sessions?check=1", ""}, nil) })
	}
}

// limitBuffers applies to a fleet in use from its next start (R607).
func (l *life) limitBuffers(string) {
	l.limits = fmt.Sprintf("buffer = %d\nmax_sessions = %d\n", oneOf(l.random, 1, 10, 1000), oneOf(l.random, 1, 5, 500))
	l.reload()
}

// revoke replaces the approver's token, after which no call gets her Allows (R5029). The worker then gives them up.
func (l *life) revoke(fleet string) {
	l.revoked = append(l.revoked, l.token(fleet, approver))
	if fleet == guest {
		l.revokedIDs = append(l.revokedIDs, l.approverID...)
		l.approverID = nil
	}
	l.issue(fleet, approver)
	l.reload()
	for _, q := range l.questions {
		if q.fleet == fleet && q.state == "answered" && q.by == approver {
			var got outcome
			_ = l.anyNode().try(l.asking(q), &got) // a recent answer gets 503
			l.must("a revoked Allow is not handed out", unless(got.State != "answered", "%v: %+v", q, got))
			l.giveUp(q)
		}
	}
}

// renew replaces the signed tokens. They have the same subjects, so nothing else changes.
func (l *life) renew(string) { l.issueAll(guest) }

func (l *life) turnOwnersOn(string) {
	l.hasOwners = true
	l.reload()
}

// job names one of the workers' sessions. Those from before the owners have none, and are left behind.
func (l *life) job(number int) string {
	if l.hasOwners {
		return fmt.Sprint("owned", number)
	}
	return fmt.Sprint("job", number)
}

// intrude lets a teammate publish into the worker's session, and answer a question. Only owners
// and a question's "from" prevent that (R1713, R5013).
func (l *life) intrude(fleet string) {
	l.tolerate("only its owner may publish into it")
	session := fmt.Sprint("private", l.next())
	l.emit(fleet, l.event(session, ""))
	n := l.anyNode()
	l.soon("sessions are listed", func() error {
		rows, err := n.list(l.token(fleet, approver))
		_, isListed := rows[session]
		return errors.Join(err, unless(isListed, "%s is missing", session))
	})
	err := n.try(request{l.token(fleet, foreignWorker), "POST /events", relaytest.NDJSON(l.event(session, "").JSON())}, nil)
	if l.hasOwners {
		err = wantStatus(err, http.StatusForbidden)
	}
	l.must("only owners keep a teammate out of a session", err)

	switch q := l.pick("open"); {
	case q == nil:
	case q.isForApprover:
		l.wantRefusal("a teammate cannot answer for another", q, teammate, q.response("allow"))
	default:
		l.respond(q, teammate, "allow")
	}
}

func wantStatus(err error, status int) error {
	r, _ := errors.AsType[refusal](err)
	return unless(r.status == status, "want status %d, got the error %v", status, err)
}

// erase erases a fleet, and lets the next customer use its name.
func (l *life) erase(fleet string) {
	var reply struct {
		Erased time.Time `json:"erased"`
	}
	l.call("a fleet can be erased", request{l.operator, "DELETE /fleets?force=1&fleet=" + fleet, ""}, &reply)
	l.removeReports(func(r report) bool { return r.fleet == fleet })
	l.questions = slices.DeleteFunc(l.questions, func(q *question) bool {
		if q.fleet == fleet {
			l.remove(q.prompt)
		}
		return q.fleet == fleet
	})
	delete(l.usage, fleet)
	delete(l.readers, fleet)
	for _, b := range l.backups {
		if !slices.Contains(b.erased, fleet) {
			b.erased = append(b.erased, fleet)
		}
	}
	if fleet == guest { // its tokens are revoked, up to the end of that second (R4790)
		l.revoked = append(l.revoked, l.token(fleet, worker))
		time.Sleep(time.Until(reply.Erased.Truncate(time.Second).Add(time.Second)))
		l.issueAll(fleet)
	}
	if _, hasKey := l.erasedAt[fleet]; oneOf(l.random, hasKey, true) {
		for _, n := range l.nodes { // one that has yet to read the erasure would withhold the fleet (R803, R3921)
			l.soon("a stream opens", func() error {
				_, _, err := n.replay(l.operator, "now", `{"session":"none"}`)
				return err
			})
		}
		l.erasedAt[fleet] = reply.Erased
		l.reload()
	}
}

// retire lets the guest leave until each node has retired it (R4506). Its totals and records must
// outlast that. It comes back with the next check.
func (l *life) retire(string) {
	if l.historyAge != shortAge {
		return
	}
	l.publish(guest)
	l.finishQuestions(guest)
	l.deleteNamed(guest, tracedSession) // its exporter would count as alive for a while (R1102, R1610)
	const line = `msg="fleet retired" fleet=` + guest
	before := map[*node]int{}
	for _, n := range l.nodes {
		if l.isCluster && n.program != current { // in 1.13, the node that writes the checkpoints may never retire it
			continue
		}
		// Only a node on which the fleet has a place logs its retirement.
		l.soon("sessions are listed", func() error { return n.try(request{l.token(guest, approver), "GET /sessions?limit=1", ""}, nil) })
		before[n] = strings.Count(n.log.String(), line)
	}
	idle(func() {
		for n, count := range before {
			isRetired := poll.Within(10*time.Minute, func() bool {
				time.Sleep(time.Second)
				return strings.Count(n.log.String(), line) > count
			})
			l.must("a fleet that has left is retired", unless(isRetired, "the log of %s does not say so", n.Addr))
		}
	})
	if oneOf(l.random, false, true) { // the checkpoint now has only its name and its totals (R4509)
		l.roll(oneOf(l.random, gracefully, byKill))
	}
}
