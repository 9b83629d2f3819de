package life

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/digest"
)

const keptPrefix = "sluice-question-"

// promises must hold on each node, soon after each step.
var promises = []struct {
	text  string
	check func(*life, *node) error
}{
	{"the relay is ready", (*life).checkReady},
	{"each record is in its state", (*life).checkRecords},
	{"exactly the open questions are shown", (*life).checkRows},
	{"usage is what was sent", (*life).checkUsage},
	{"every fleet can store and read events", (*life).checkCursors},
	{"a revoked token is refused", (*life).checkRevoked},
	{"what was removed is not served", (*life).checkServed},
	{"what was removed leaves the file", (*life).checkFile},
	{"memory and the file stay bounded", (*life).checkSizes},
}

func (l *life) checkPromises(n *node) {
	l.t.Helper()
	for _, p := range promises {
		l.soon(p.text, func() error { return p.check(l, n) })
	}
	l.mustLogNothingUnexpected()
}

func (l *life) checkReady(n *node) error {
	l.must("the relay runs", unless(n.Alive(), "exit code %d", n.ExitCode()))
	return n.try(request{l.operator, "GET /readyz", ""}, nil)
}

// records returns the state of each record, by the question's own session and its fleet.
func (l *life) records(n *node) (map[[2]string]string, error) {
	states := map[[2]string]string{}
	for next := ""; ; {
		var page struct {
			Questions []struct {
				Fleet   string `json:"fleet"`
				Session string `json:"question_session"`
				State   string `json:"state"`
			} `json:"questions"`
			More       bool   `json:"more"`
			Next       string `json:"next"`
			Unreadable int    `json:"unreadable"`
		}
		err := n.try(request{l.operator, "GET /questions?page=" + next, ""}, &page)
		for _, r := range page.Questions {
			states[[2]string{r.Fleet, r.Session}] = r.State
		}
		if err = cmp.Or(err, unless(page.Unreadable == 0, "%d are unreadable", page.Unreadable)); err != nil || !page.More {
			return states, err
		}
		next = page.Next
	}
}

// checkRecords also takes over into the model what time has done to the questions.
func (l *life) checkRecords(n *node) error {
	before := time.Now()
	states, err := l.records(n)
	if err != nil {
		return err
	}
	after := time.Now()
	for _, q := range l.questions {
		got := states[[2]string{q.fleet, q.session}]
		delete(states, [2]string{q.fleet, q.session})
		switch {
		case got == q.state && !(q.isLive() && before.After(q.expires)):
		case got == "expired" && after.After(q.expires) && !q.hasSettled:
		case got == "" && q.mayBeGone(after):
		default:
			return fmt.Errorf("%v is listed as %q", q, got)
		}
		q.state = got
		q.hasSettled = !q.isLive()
	}
	l.questions = slices.DeleteFunc(l.questions, func(q *question) bool { return q.state == "" })
	return unless(len(states) == 0, "these should be gone: %v", states)
}

// checkRows checks that an approver finds each open question and its text, in the list and on the
// board. 1.13 does not keep that promise.
func (l *life) checkRows(n *node) error {
	if !l.hasAsked || n.program != current {
		return nil
	}
	for _, fleet := range fleets {
		token := l.token(fleet, approver)
		listed, err := n.list(token)
		if err != nil {
			return err
		}
		watched, err := n.board(token)
		if err := cmp.Or(err, l.checkShown(fleet, "list", listed), l.checkShown(fleet, "board", watched)); err != nil {
			return err
		}
		for _, q := range l.questions {
			if q.fleet == fleet && q.state == "open" && q.timeout == 0 {
				err = errors.Join(err, q.checkText(n, token, listed[q.session]))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *life) checkShown(fleet, where string, rows map[string]row) error {
	mayBeOpen := map[string]bool{}
	for _, q := range l.questions {
		if q.fleet != fleet || !q.isLive() { // an answered question is open in its row until it is resolved
			continue
		}
		mayBeOpen[q.session] = true
		if r := rows[q.session]; q.state == "open" && q.timeout == 0 && (r.OpenQuestions != 1 || !r.Connected) {
			return fmt.Errorf("the %s lacks %v: %+v", where, q, r)
		}
	}
	for session, r := range rows {
		if strings.HasPrefix(session, keptPrefix) && r.OpenQuestions > 0 && !mayBeOpen[session] {
			return fmt.Errorf("the %s of %s has a question that has ended: %+v", where, fleet, r)
		}
	}
	return nil
}

// checkText looks for the text as the board does: in the row, and else among the session's events.
func (q *question) checkText(n *node, token string, r row) (err error) {
	asked, isFound := q.findText(r.Questions)
	if !isFound {
		asked, err = n.text(token, q)
	}
	sum, _ := digest.Of(asked.Data)
	return cmp.Or(err, unless(asked.ID == q.id && sum == q.digest, "%v has changed to %v", q, asked))
}

func (l *life) checkUsage(n *node) error {
	var report struct {
		Rows []struct {
			Fleet  string `json:"fleet"`
			Tokens int    `json:"input_tokens"`
		} `json:"rows"`
		CompleteSince time.Time `json:"complete_since"`
	}
	err := n.try(request{l.operator, "GET /usage?by=fleet&since=400d", ""}, &report)
	got := map[string]int{}
	for _, r := range report.Rows {
		if r.Tokens != 0 {
			got[r.Fleet] = r.Tokens
		}
	}
	return cmp.Or(err, unless(maps.Equal(got, l.usage), "the totals are %v since %v, want %v", got, report.CompleteSince, l.usage))
}

// reader is a subscriber who comes back now and then.
type reader struct {
	cursor string
	missed []string // the IDs of the probes since then
}

// checkCursors publishes on any node, and reads that event from the cursor just before it. Now and then it
// also reads from an old cursor, which must get every event or a gap (R830). Neither gets a second chance.
func (l *life) checkCursors(n *node) error {
	const filter = `{"session":"probe"}`
	for _, fleet := range fleets {
		token := l.token(fleet, approver)
		_, now, err := n.replay(token, "now", filter)
		if err != nil {
			return err
		}
		id := l.emitProbe(fleet)
		r := l.readers[fleet]
		r = reader{cmp.Or(r.cursor, now), append(r.missed, id)}
		l.readers[fleet] = r
		isBack := l.random.IntN(3) == 0
		if !isBack {
			r = reader{now, []string{id}}
		}
		text, next, err := n.replay(token, r.cursor, filter)
		if err != nil {
			return err
		}
		if isBack && bytes.Contains(text, []byte(`"type":"gap"`)) {
			r.missed = []string{id}
		}
		for _, id := range r.missed {
			l.must("a cursor gets every event, or a gap", unless(bytes.Contains(text, []byte(id)), "%s lacks %s after %s:\n%s", fleet, id, r.cursor, text))
		}
		if isBack {
			l.readers[fleet] = reader{cursor: next}
		}
	}
	return nil
}

func (l *life) checkRevoked(n *node) (err error) {
	for _, token := range l.revoked {
		err = cmp.Or(err, wantStatus(n.try(request{token, "GET /sessions?check=1", ""}, nil), http.StatusUnauthorized))
	}
	return err
}

func (l *life) checkServed(n *node) error {
	if len(l.removed) == 0 {
		return nil
	}
	const filter = `{"agent":"` + agent + `"}`
	var rows, records []byte
	events, _, err := n.replay(l.operator, "start", filter)
	return cmp.Or(
		err,
		n.try(request{l.operator, "GET /sessions?limit=10000&filter=" + url.QueryEscape(filter), ""}, &rows),
		n.try(request{l.operator, "GET /questions?limit=10000", ""}, &records),
		lacksAll("the stream", events, l.removed), lacksAll("the list", rows, l.removed), lacksAll("a record", records, l.removed),
	)
}

// checkFile looks for the texts that it has not yet seen leave. NATS does not overwrite what it removes.
func (l *life) checkFile(*node) error {
	if l.isCluster || l.scrubbed == len(l.removed) {
		return nil
	}
	for _, path := range []string{l.historyFile(), l.historyFile() + "-wal"} {
		stored, err := os.ReadFile(path)
		if err := cmp.Or(err, lacksAll(filepath.Base(path), stored, l.removed[l.scrubbed:])); err != nil {
			return err
		}
	}
	l.scrubbed = len(l.removed)
	return nil
}

func lacksAll(where string, content []byte, texts []string) error {
	for _, text := range texts {
		if at := bytes.Index(content, []byte(text)); at >= 0 {
			return fmt.Errorf("%s has %s: %q", where, text, content[max(0, at-500):min(len(content), at+100)])
		}
	}
	return nil
}

func (l *life) checkSizes(n *node) error {
	var fileBytes int64
	for _, path := range []string{l.historyFile(), l.historyFile() + "-wal"} {
		if info, err := os.Stat(path); err == nil {
			fileBytes += info.Size()
		}
	}
	memoryBytes, _, _ := n.Memory() // only Linux tells
	return unless(fileBytes < 100<<20 && memoryBytes < 400<<20, "%d MiB on disk, %d MiB in memory", fileBytes>>20, memoryBytes>>20)
}
