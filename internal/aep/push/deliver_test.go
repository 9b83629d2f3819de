package push

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func questionUntil(session string, left time.Duration) relaytest.Event {
	q := question(session)
	q.Data = fmt.Sprintf(`{"kind":"permission","expires_at":%q}`, time.Now().Add(left).UTC().Format(time.RFC3339))
	return q
}

// Covers R2880.
func TestOnlyAPublicOriginIsTheContact(t *testing.T) {
	for origin := range strings.FieldsSeq("https://relay.example.com https://Relay.example.ORG:8443 https://a.github.io https://a.co.uk") {
		if got := contactOf(origin); got != origin {
			t.Errorf("%s has the contact %s", origin, got)
		}
	}
	for host := range strings.FieldsSeq("relay.local relay.LOCAL:8443 relay.local. a.internal a.lan a.invalid a.test a.home.arpa a.mycorp dev localhost a.localhost 10.0.0.1 [fd00::1] a.com/path") {
		if got := contactOf("https://" + host); got != projectContact {
			t.Errorf("%s has the contact %s", host, got)
		}
	}
	inWorld(t, func(w *world) {
		d := w.device("ann")
		w.Stop()
		w.check(os.WriteFile(w.file.path(), []byte(strings.Replace(w.stored(), "board.example.com", "relay.local", 1)), 0o600))
		w.start()
		w.emit(question("s"))
		pass(soon)
		if m := w.want(d, asks)[0]; m.Contact != projectContact {
			t.Errorf("a stored device has the contact %s", m.Contact)
		}
	})
}

// Covers R2881.
func TestATokenServesForAnHour(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		var last string
		f := func(origin string, wait time.Duration, wantNew bool) {
			t.Helper()
			d.AnswerWith(func(_ http.ResponseWriter, r *http.Request) {
				header := r.Header.Get("Authorization")
				if isNew := header != last; isNew != wantNew {
					t.Errorf("after %v at %q, the token is new: %t", wait, origin, isNew)
				}
				last = header
			})
			pass(wait)
			_, err := w.Register(w.grant("ann"), subscription(d), origin)
			w.check(err)
			_, err = w.Test(w.grant("ann"), d.Endpoint)
			w.check(err)
			w.want(d, testMessage.Title)
		}
		f("", 0, true)
		f("", 59*time.Minute, false)
		f("", time.Minute, true)
		f("https://example.com", time.Second, true)
		d.Key = w.remote.Subscribe().Key
		r := &registration{Subscription: subscription(d), Contact: "https://example.com"}
		if w.devices[d.Endpoint].signed.serves(r, time.Now()) {
			t.Error("the token serves another key")
		}
	})
}

// Covers R2882.
func TestRetryAfterHoldsBackEverything(t *testing.T) {
	for status, value := range map[int]string{406: "90", 429: "Sat, 01 Jan 2000 00:01:34 GMT", 503: "90"} {
		inWorld(t, func(w *world) {
			d := w.device("ann")
			d.AnswerWith(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Retry-After", value)
				w.WriteHeader(status)
			})
			w.emit(question("s"))
			w.emit(relaytest.Event{Type: "run.failed", Session: "r"})
			pass(soon)
			w.want(d, asks)
			d.AnswerWith(nil)
			w.emit(question("next"))
			pass(88 * time.Second)
			w.want(d)
			pass(2 * time.Second)
			w.want(d, "2 questions wait", fails)
		})
	}
}

// Covers R2211.
func TestAQuestionIsRetriedWhileItIsOpen(t *testing.T) {
	inWorld(t, func(w *world) {
		back, down := w.device("ann"), w.device("ann")
		back.AnswerWith(answer(406))
		down.AnswerWith(answer(503))
		q := w.emit(questionUntil("s", time.Minute))
		later := questionUntil("s", 48*time.Hour) // the asker puts off the expiry (R2501)
		later.ID = q.ID
		w.emit(later)
		pass(time.Hour)
		back.Take()
		back.AnswerWith(nil)
		pass(long)
		w.want(back, asks)

		w.close(q)
		down.Take()
		pass(long)
		w.want(down)

		w.emit(question("for-ever"))
		pass(maxQuestionAge + long)
		down.Take()
		pass(long)
		w.want(down)
		if got := w.Counters().Dropped; got != 1 {
			t.Errorf("%d are dropped, want 1", got)
		}
	})
}

// Covers R2883, R2884.
func TestTheLatestMessageCountsWhatIsOpen(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		first := w.emit(questionUntil("first", 12*time.Hour))
		pass(long)
		w.want(d, asks)
		w.restart()
		pass(long)
		w.emit(questionUntil("brief", time.Minute))
		pass(soon)
		m := w.want(d, "2 questions wait")[0]
		if m.Topic != questionsTopic || m.Tag != questionsTag || m.Count != 2 || m.Body != "New: "+asks || m.TTL < 11*time.Hour {
			t.Errorf("got %+v", m)
		}

		w.close(first)
		pass(long)
		w.want(d)
		w.emit(question("last"))
		w.emit(relaytest.Event{Type: "run.failed", Session: "r"})
		pass(soon)
		got := w.want(d, asks, fails)
		if got[0].Topic != questionsTopic || got[0].Fragment == "" || got[1].Topic != runsTopic {
			t.Errorf("got %+v", got)
		}
	})
}

// Covers R2885.
func TestAnEndedSubscriptionIsRemembered(t *testing.T) {
	inWorld(t, func(w *world) {
		gone, removed := w.device("ann"), w.device("ann")
		w.check(w.Remove(w.grant("ann"), removed.Endpoint))
		gone.AnswerWith(func(response http.ResponseWriter, _ *http.Request) {
			if _, err := w.Register(w.grant("ann"), subscription(gone), ""); err != nil { // the board opens meanwhile
				t.Error(err)
			}
			response.WriteHeader(http.StatusGone)
		})
		w.emit(question("s"))
		pass(soon)
		w.restart()
		if !w.isGone(subscription(gone)) || w.isGone(subscription(removed)) || strings.Contains(w.stored(), gone.Endpoint) {
			t.Errorf("the file is %s", w.stored())
		}
	})
}

// Covers R2883.
func TestAStaleQuestionIsNotCounted(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.device("ann")
		w.emit(question("abandoned"))
		pass(long) // its agent is not heard again
		abandoned := w.want(d, asks)[0]
		next := question("next")
		next.Source = "aep://other/agent/coder"
		w.emit(next)
		pass(soon)
		if m := w.want(d, asks)[0]; m.Tag == abandoned.Tag {
			t.Errorf("got %+v", m)
		}
	})
}
