package keeper_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

type object = map[string]any

// grants has the rest of each grant's table, by name. Its token is t-NAME, and its fleet blue.
var grants = map[string]string{
	"ci":          "may = ['publish']",
	"other":       "may = ['publish']",
	"ada/adapter": "may = ['publish']",
	"bob/adapter": "may = ['publish']",
	"named":       "may = ['publish']\nfilter = { session = 'job' }",
	"shopper":     "may = ['publish']\nfilter = { sluiceproject = 'shop' }",
	"ada":         "may = ['observe', 'control']",
	"bob":         "may = ['observe', 'control']",
	"phone":       "may = ['observe', 'control']\ncapture = 'metadata'",
	"narrow":      "may = ['observe', 'control']\nfilter = { sluiceproject = 'shop' }",
	"viewer":      "may = ['observe']",
	"admin":       "may = ['observe', 'operate']",
}

// node is a relay on a history.db, in simulated time.
type node struct {
	*aeptest.Rig
	t    *testing.T
	file *file
	path string
}

// file is a history.db with faults.
type file struct {
	*historystore.Log
	maxBytes         int64                  // of the log, or 0
	isOlder          bool                   // it knows no records, like an older release
	loadTime         time.Duration          // before Follow begins, as in a cluster with many records
	losesAcks        atomic.Bool            // a swap happens, and reports an error
	revisits         atomic.Bool            // a session's records come twice, as in a cluster after a change
	stalls           atomic.Bool            // the next append outlasts its request
	afterRead        atomic.Pointer[func()] // runs once, after a record has been read
	beforeSwap       atomic.Pointer[func()] // runs once
	afterSwap        atomic.Pointer[func()] // runs once, before the writer learns the outcome
	swaps, reads     atomic.Int64
	charges, appends atomic.Int64
}

type faultyRecords struct {
	inner
	file *file
}

type inner = history.Records

func (f *file) Records() history.Records {
	if f.isOlder {
		return nil
	}
	return faultyRecords{f.Log.Records(), f}
}

func runOnce(hook *atomic.Pointer[func()]) {
	if f := hook.Swap(nil); f != nil {
		(*f)()
	}
}

func (r faultyRecords) Get(ctx context.Context, fleet, id string) (history.Stored, error) {
	r.file.reads.Add(1)
	s, err := r.inner.Get(ctx, fleet, id)
	runOnce(&r.file.afterRead)
	return s, err
}

func (r faultyRecords) Charges(ctx context.Context) (map[string]int64, error) {
	r.file.charges.Add(1)
	return r.inner.Charges(ctx)
}

func (r faultyRecords) Follow(ctx context.Context, visit func(history.Stored), ready func()) error {
	if r.file.loadTime > 0 {
		time.Sleep(r.file.loadTime)
	}
	return r.inner.Follow(ctx, visit, ready)
}

func (f *file) AppendEach(ctx context.Context, batches []history.NewBatch) (uint64, error) {
	f.appends.Add(1)
	if f.stalls.Swap(false) {
		time.Sleep(2 * history.DefaultWait)
	}
	return f.Log.AppendEach(ctx, batches)
}

func (r faultyRecords) Swap(ctx context.Context, next history.Stored) (uint64, error) {
	r.file.swaps.Add(1)
	runOnce(&r.file.beforeSwap)
	revision, err := r.inner.Swap(ctx, next)
	runOnce(&r.file.afterSwap)
	if r.file.losesAcks.Load() {
		return 0, errors.New("no acknowledgement")
	}
	return revision, err
}

func (r faultyRecords) OfSession(ctx context.Context, fleet, session string, visit func(history.Stored) bool) error {
	err := r.inner.OfSession(ctx, fleet, session, visit)
	if err != nil || !r.file.revisits.Load() {
		return err
	}
	return r.inner.OfSession(ctx, fleet, session, visit)
}

func withNode(t *testing.T, test func(*testing.T, *node)) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), historystore.FileName)
	synctest.Test(t, func(t *testing.T) { test(t, start(t, path, &file{}, time.Hour)) })
}

// start opens the file, which it polls for other nodes' writes at an interval.
func start(t *testing.T, path string, f *file, poll time.Duration) *node {
	t.Helper()
	log, err := historystore.Open(historystore.Config{Path: path, MaxBytes: f.maxBytes, NoSync: true, PollInterval: poll, UpkeepInterval: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	f.Log = log
	n := &node{Rig: aeptest.NewRig(t, 64<<20), t: t, file: f, path: path}
	n.load(false, nil)
	n.Journal = history.New(history.Config{Log: f})
	n.check(n.Journal.Start(t.Context(), n.Surface.UseJournal(n.Journal)))
	t.Cleanup(func() { _ = n.Journal.Close(t.Context()) })
	n.Elapse(0)
	return n
}

func (n *node) stop() {
	n.check(n.Journal.Close(n.t.Context()))
	n.check(n.file.Close())
}

func (n *node) restart(f *file) *node {
	n.stop()
	return start(n.t, n.path, f, time.Hour)
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// load loads the grants, with some changes. An empty table removes a grant.
func (n *node) load(owners bool, changes map[string]string) {
	n.t.Helper()
	all := maps.Clone(grants)
	maps.Copy(all, changes)
	text := fmt.Sprintf("[fleet.blue]\nowners = %t\n[[grant]]\nname = 'ci'\nfleet = 'red'\ntoken = 't-red'\nmay = ['publish', 'observe', 'control']\n", owners)
	for name, rest := range all {
		if rest == "" {
			continue
		}
		if !strings.Contains(rest, "token =") {
			rest += fmt.Sprintf("\ntoken = 't-%s'", name)
		}
		text += fmt.Sprintf("[[grant]]\nname = '%s'\nfleet = 'blue'\n%s\n", name, rest)
	}
	access, err := auth.ParseAccess("access.toml", []byte(text))
	n.check(err)
	_, err = n.Config.Auth.Load([]string{"t-plain", "t-plain2"}, access)
	n.check(err)
}

// pass lets time go by for all but the loop's timers.
func (n *node) pass(d time.Duration) {
	time.Sleep(d)
	n.Elapse(0)
}

func (n *node) send(who, request, body string) *aeptest.Wire {
	w := n.Dial()
	w.Send(fmt.Sprintf("%s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-%s\r\nContent-Length: %d\r\n\r\n%s", request, who, len(body), body))
	n.Elapse(0)
	return w
}

// response is an answer of /questions.
type response struct {
	Status, Body string
	State        string
	Session      string
	Expires      time.Time `json:"expires_at"`
	Answer       struct{ Option, Text string }
	By           string
}

func read(w *aeptest.Wire) (r response) {
	head, body, _ := strings.Cut(w.Text(), "\r\n\r\n")
	if head != "" {
		r.Status = strings.Fields(head)[1]
	}
	_ = json.Unmarshal([]byte(body), &r) // a refusal is plain text
	r.Body = body
	return r
}

// String returns the answer and its sender, or else the state, "held", or the status.
func (r response) String() string {
	if r.State == keeper.Answered {
		return strings.TrimSpace(r.Answer.Option+" "+r.Answer.Text) + " by " + r.By
	}
	if r.Status == "503" && strings.HasPrefix(r.Body, "held: ") {
		return "held"
	}
	return cmp.Or(r.State, r.Status)
}

func permission(prompt string) object {
	return object{"kind": "permission", "prompt": prompt, "options": []object{{"id": "allow", "label": "Allow"}, {"id": "deny", "label": "Deny"}}}
}

func encode(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// bodyOf returns a request in the session job, with a new taker.
func bodyOf(key string, more ...object) string {
	body := object{"session": "job", "key": key, "agent": "refunds", "taker": rand.Text(), "data": permission("Refund SECRET euros?")}
	for _, members := range more {
		maps.Copy(body, members)
	}
	return encode(body)
}

func (n *node) ask(who, key string, more ...object) response {
	return read(n.send(who, "POST /questions", bodyOf(key, more...)))
}

// want asks as ci.
func (n *node) want(key, want string, more ...object) response {
	n.t.Helper()
	return n.wantAs("ci", key, want, more...)
}

func (n *node) wantAs(who, key, want string, more ...object) response {
	n.t.Helper()
	got := n.ask(who, key, more...)
	if got.String() != want {
		n.t.Fatalf("%s asks %s with %.200v: got %s (%s), want %s", who, key, more, got, got.Body, want)
	}
	return got
}

func (n *node) withdraw(who, key string) string {
	return read(n.send(who, "DELETE /questions?session=job&key="+key, "")).String()
}

// event is a stored event.
type event struct {
	ID, Type, Session, Cause string
	Seq                      int
	Data                     json.RawMessage
	Reason                   string `json:"sluicereason"`
	By                       string `json:"sluiceby"`
	Key                      string `json:"sluicekey"`
	Owner                    string `json:"sluiceowner"`
	text                     string
}

// log returns the history's events of all fleets.
func (n *node) log() (events []event) {
	for line := range strings.Lines(n.send("plain", "GET /stream?cursor=start&live=0", "").Text()) {
		if text, isData := strings.CutPrefix(strings.TrimSpace(line), `data: {"aep"`); isData {
			e := event{text: `{"aep"` + text}
			n.check(json.Unmarshal([]byte(e.text), &e))
			events = append(events, e)
		}
	}
	return events
}

func (n *node) events(key string) []event {
	return slices.DeleteFunc(n.log(), func(e event) bool { return e.Key != key })
}

// wantEvents compares a question's events after the first two, as TYPE or TYPE:REASON.
func (n *node) wantEvents(key, want string) {
	n.t.Helper()
	var got []string
	for _, e := range n.events(key) {
		_, short, _ := strings.Cut(e.Type, ".")
		got = append(got, strings.TrimSuffix(short+":"+e.Reason, ":"))
	}
	want = strings.TrimSpace("started requested " + want)
	if strings.Join(got, " ") != want {
		n.t.Fatalf("%s has the events %q, want %q", key, got, want)
	}
}

// open asks a new question as ci, and returns its attention.requested.
func (n *node) open(key string, more ...object) event {
	n.t.Helper()
	n.want(key, "open", more...)
	return n.events(key)[1]
}

// commandFor returns a command to a question.
func commandFor(q event, typ string, data object) object {
	return object{
		"aep": "0.1", "id": rand.Text(), "type": typ, "time": "2026-01-01T00:00:00Z", "source": "urn:board", "agent": "board",
		"session": q.Session, "subject": q.ID, "data": data,
	}
}

func answerTo(q event, answer object) object {
	digest, _ := aep.DigestOf(q.Data)
	return commandFor(q, "control.attention.respond", object{"answer": answer, aep.MemberDigests: []string{digest}})
}

func allow(q event) object { return answerTo(q, object{"option": "allow"}) }
func deny(q event) object  { return answerTo(q, object{"option": "deny"}) }
func stop(q event) object  { return commandFor(q, "control.cancel", object{}) }

// command wants the outcome "accepted", the reason of a rejection, or the code of an error frame.
func (n *node) command(who string, command object, want string) {
	n.t.Helper()
	w := n.JoinAs(who)
	defer w.Reset()
	w.Say(encode(command))
	n.Elapse(0)
	var got string
	for _, e := range n.log() {
		if e.Cause == command["id"] && strings.HasPrefix(e.Type, "control.") {
			var data struct{ Reason string }
			_ = json.Unmarshal(e.Data, &data) // control.accepted has none
			got = cmp.Or(e.Reason, data.Reason, "accepted")
		}
	}
	frames := w.Frames()
	for _, frame := range frames {
		var refusal struct{ Code string }
		n.check(json.Unmarshal([]byte(frame), &refusal))
		got = refusal.Code
	}
	if got != want {
		n.t.Fatalf("%s sends %.300s: got %q %s, want %q", who, encode(command), got, frames, want)
	}
}

// allowed opens a question that ada allows.
func (n *node) allowed(key string, more ...object) event {
	n.t.Helper()
	q := n.open(key, more...)
	n.command("ada", allow(q), "accepted")
	return q
}

// stored returns all records.
func (n *node) stored() (all []history.Stored) {
	n.check(n.file.Log.Records().List(n.t.Context(), history.RecordQuery{AllFleets: true}, func(s history.Stored) bool {
		all = append(all, s)
		return true
	}))
	return all
}

func (n *node) row(q event) string {
	f := n.Hub.Find("blue")
	f.Summaries.RowNames() // applies the time
	return n.RowText(f, q.Session, 0)
}

func (n *node) publish(who, text string) string {
	w := n.Dial()
	w.Send(aeptest.PostHead(fmt.Sprintf("Authorization: Bearer t-%s\r\nContent-Length: %d", who, len(text))) + text)
	n.Elapse(0)
	return read(w).Status
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("no %s in %.2000s", part, text)
		}
	}
}
