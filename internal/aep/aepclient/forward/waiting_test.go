package forward

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// lower changes a limit for one test.
func lower(t *testing.T, limit *amount, count int) {
	old := *limit
	t.Cleanup(func() { *limit = old })
	limit.count = count
}

func loadWaiting(t *testing.T, path string) *waiting {
	t.Helper()
	w := &waiting{path: path}
	if err := w.load(); err != nil {
		t.Fatal(err)
	}
	return w
}

func addWaiting(t *testing.T, w *waiting, e relaytest.Event, due int64) {
	t.Helper()
	e.Type, e.Session = QuestionType, "s"
	parsed, _ := render.Parse([]byte(e.JSON()))
	if err := w.add(&parsed, []byte(e.JSON()), time.Unix(due, 0), "", ""); err != nil {
		t.Fatal(err)
	}
}

// Covers R2280.
func TestWaitingQuestionsKeepTheirTimeInAnyFile(t *testing.T) {
	for _, listed := range []int{0, 1, maxListed.count} {
		lower(t, &maxListed, listed)
		w := loadWaiting(t, filepath.Join(t.TempDir(), "waiting"))
		check := func(want ...int64) {
			t.Helper()
			for _, w := range []*waiting{w, loadWaiting(t, w.path)} {
				var dues []int64
				for _, q := range w.questions {
					dues = append(dues, q.Due.Unix())
				}
				if !slices.Equal(dues, want) || w.all.count != len(want) {
					t.Fatalf("with %d listed, %d are due at %v, want %v", listed, w.all.count, dues, want)
				}
			}
		}
		addWaiting(t, w, relaytest.Event{ID: "b"}, 20)
		addWaiting(t, w, relaytest.Event{ID: "a"}, 10)
		w = loadWaiting(t, w.path)
		addWaiting(t, w, relaytest.Event{ID: "a"}, 30)
		addWaiting(t, w, relaytest.Event{ID: "again", Data: `{"respond_via":["oob"]}`, Extra: `"cause":"a"`}, 40)
		for want := []int64{10, 10, 20}; len(want) > 0; want = want[1:] {
			check(want...)
			if err := w.remove(0); err != nil {
				t.Fatal(err)
			}
		}
		check()
		if w.all != (amount{}) || w.listed != (amount{}) || len(w.byKey) > 0 {
			t.Errorf("left over: %+v", w)
		}
	}
}

// 1.13 refuses a list of over 8 MiB. Covers R2280.
func TestLargeQuestionsStayOutOfTheListAndOfMemory(t *testing.T) {
	w := loadWaiting(t, filepath.Join(t.TempDir(), "waiting"))
	data := `{"prompt":"` + strings.Repeat("x", 3<<20) + `"}`
	addWaiting(t, w, relaytest.Event{ID: "a", Data: data}, 1)
	addWaiting(t, w, relaytest.Event{ID: "b", Data: data}, 2)
	if info, err := os.Stat(w.path); err != nil || info.Size() > 8<<20 {
		t.Fatalf("the list: %v, %v", info, err)
	}
	if whole, err := w.questions[1].read(); err != nil || !strings.Contains(string(whole.Event), data) || w.questions[1].Event != nil {
		t.Errorf("read %d bytes (%v), and holds %d", len(whole.Event), err, len(w.questions[1].Event))
	}
	if w.isOverfull() {
		t.Error("two questions are too many")
	}
	w.all.bytes = maxWaiting.bytes + 1
	if !w.isOverfull() {
		t.Error("no limit on bytes")
	}
}

// Covers R2280.
func TestOnlyOpenQuestionsTakeAPlace(t *testing.T) {
	lower(t, &maxListed, 4)
	lower(t, &maxWaiting, 120)
	// Each question has its own session, as a kept one does. The first ones stay open.
	f := func(asked, open, wantEarly int) {
		t.Helper()
		var checks, posts atomic.Int64
		relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			checks.Add(1)
			var filter struct {
				Session int `json:",string"`
			}
			_ = json.Unmarshal([]byte(req.FormValue("filter")), &filter)
			row := `{"session":"%d"}`
			if filter.Session < open {
				row = `{"session":"%d","open_questions":1}`
			}
			fmt.Fprintf(w, `{"sessions":[`+row+`]}`, filter.Session)
		}))
		defer relay.Close()
		r := newRig(t, func(http.ResponseWriter, *http.Request) { posts.Add(1) })
		r.OpenFor = time.Hour
		r.Follow.Relay, _ = client.New(relay.URL, "")
		for i := range asked {
			if err := r.Event([]byte(relaytest.Event{Type: QuestionType, ID: "q", Session: fmt.Sprint(i)}.JSON())); err != nil {
				t.Fatal(err)
			}
		}
		if early := int(posts.Load()); early != wantEarly || strings.Count(r.log, "(fixed limit)") != early {
			t.Errorf("of %d, with %d open, %d were sent early:\n%s", asked, open, early, r.log)
		}
		if most := samples*max(asked-maxWaiting.count/2, 0) + wantEarly; int(checks.Load()) > most {
			t.Errorf("%d questions took %d checks, want at most %d", asked, checks.Load(), most)
		}
		r.waiting = *loadWaiting(t, r.waiting.path)
		r.elapsed += 2 * time.Hour
		if err := r.settleDue(); err != nil || int(posts.Load()) != open {
			t.Errorf("of %d open questions, %d were sent: %v", open, posts.Load(), err)
		}
	}
	f(60, 60, 0)
	f(300, 60, 0)
	f(123, 123, 3)
}

// Covers R4896.
func TestANewURLGetsTheQuestionsBeyondTheList(t *testing.T) {
	lower(t, &maxListed, 1)
	r := &stateRig{t: t, dir: t.TempDir()}
	old := r.open(oneHost+"old", "", "")
	r.save(old, "cursor")
	for due, id := range []string{"a", "b", "c"} {
		addWaiting(t, loadWaiting(t, old+waitingSuffix), relaytest.Event{ID: id}, int64(due))
	}
	r.open(oneHost+"new", "cursor", "a b c")
	r.check(old, "cursor", "a b c")
}

// A step is a round's ID with its reason, "restart", minutes that pass, or a row that the relay
// shows before its events are read. Covers R2280, R2281.
func TestAKeptQuestionIsSentOnceAcrossHandovers(t *testing.T) {
	session := aep.KeptPrefix + strings.Repeat("a", aep.KeptDigits)
	row := func(last, question string) string {
		event := func(members string) string { return fmt.Sprintf(`{"session":%q,"sluicekey":"k",%s}`, session, members) }
		if question != "" {
			question = event(question)
		}
		return fmt.Sprintf(`"last_event":%s,"questions":[%s]`, event(last), question)
	}
	rows := map[string]string{
		"answered":  row(`"type":"attention.answered"`, ""),
		"dismissed": row(`"type":"attention.resolved","sluicereason":"replaced"`, ""),
		"started":   row(`"type":"session.started"`, ""),
		"handed":    row(`"type":"control.rejected"`, `"id":"later","sluicereason":"replaced"`),
		"reopened":  row(`"type":"control.rejected"`, `"id":"later","sluicereason":"set-aside"`),
		"large":     `"questions":[null]`,
	}
	f := func(openFor time.Duration, skips bool, steps, want string) {
		t.Helper()
		var open atomic.Value
		relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"sessions":[{"session":%q,%s}]}`, session, open.Load())
		}))
		defer relay.Close()
		posts := make(chan string, 10)
		r := newRig(t, func(_ http.ResponseWriter, req *http.Request) {
			var e struct{ ID string }
			_ = json.NewDecoder(req.Body).Decode(&e)
			posts <- e.ID
		})
		r.OpenFor, r.SkipHandovers = openFor, skips
		r.Follow.Relay, _ = client.New(relay.URL, "")
		var cause string
		var sent []string
		for step := range strings.FieldsSeq(steps) {
			var err error
			switch wait, notTime := time.ParseDuration(step); {
			case notTime == nil:
				r.elapsed += wait
				err = r.settleDue()
			case rows[step] != "":
				open.Store(rows[step])
			case step == "restart":
				r.waiting = *loadWaiting(t, r.waiting.path)
			default:
				id, reason, _ := strings.Cut(step, ":")
				open.Store(row(`"type":"control.rejected"`, fmt.Sprintf(`"id":%q,"sluicereason":%q`, id, reason)))
				extra := fmt.Sprintf(`"sluicekey":"k","cause":%q,"sluicereason":%q`, cause, reason)
				err = r.Event([]byte(relaytest.Event{Type: QuestionType, ID: id, Session: session, Extra: extra}.JSON()))
				cause = id
			}
			if err != nil {
				t.Fatal(err)
			}
			for len(posts) > 0 {
				sent = append(sent, fmt.Sprintf("%s@%.0f", <-posts, r.elapsed.Minutes()))
			}
		}
		if got := strings.Join(sent, " "); got != want {
			t.Errorf("%s: sent %q, want %q\n%s", steps, got, want, r.log)
		}
	}
	const wait = 10 * time.Minute
	f(0, true, "a b:replaced c:set-aside d:revoked", "a@0 c@0 d@0")
	f(0, false, "a b:replaced", "a@0 b@0")
	f(wait, true, "a 4m b:replaced 4m restart c:replaced 1m 1m 20m", "c@10")
	f(wait, true, "a 10m b:replaced 20m c:replaced 20m", "a@10")
	for _, shown := range []string{"dismissed", "started", "handed", "large"} {
		f(wait, true, "a "+shown+" 10m restart b:replaced 20m", "a@10")
	}
	f(wait, false, "a handed 10m b:replaced 10m", "b@20")
	f(wait, true, "a answered 10m", "")
	f(wait, true, "a reopened 10m b:set-aside 10m", "b@20")
	f(wait, true, "a 4m b:set-aside c:replaced 6m 20m", "c@10")
	f(wait, true, "a 10m b:set-aside 9m 1m", "a@10 b@20")
}
