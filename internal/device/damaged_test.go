package device

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// shelf is a scripted relay's event log. An event's cursor is its index plus
// one, and "" is an event that was removed.
type shelf struct {
	mu sync.Mutex
	// Guarded by mu.
	events []string
}

func shelve(s *script, events ...string) *shelf {
	h := &shelf{events: events}
	s.on("pull", h.pull)
	return h
}

func (h *shelf) set(events ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = events
}

func (h *shelf) pull(w http.ResponseWriter, r *http.Request, body []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	next, _ := strconv.Atoi(r.URL.Query().Get("after"))
	limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
	var events []string
	for i := next; i < len(h.events) && len(events) < limit; i++ {
		if h.events[i] != "" {
			events, next = append(events, h.events[i]), i+1
		}
	}
	say(200, pageOf(fmt.Sprint(next), events...))(w, r, body)
}

// garble damages a member of an envelope.
func garble(envelope, member string) string {
	return strings.Replace(envelope, `"`+member+`":"`, `"`+member+`":"AAAA`, 1)
}

// wantMissing syncs, and checks that the error, the report and the status agree
// on the number of missing events.
func wantMissing(t *testing.T, d *Device, n int64) RelayReport {
	t.Helper()
	state, want := StateSynced, error(nil)
	if n > 0 {
		state, want = StateIncomplete, ErrMissing
	}
	r, err := d.Sync(t.Context(), SyncOptions{})
	if !errors.Is(err, want) || r.Relays[0].Missing != n {
		t.Fatalf("want %d missing: %+v, %v", n, r, err)
	}
	if s, err := d.Status(); err != nil || s.Missing != n || s.Relays[0].State != state {
		t.Fatalf("want %d missing: %+v, %v", n, s, err)
	}
	return r.Relays[0]
}

// D40: whichever part of an event is damaged, it is fetched again, also after a
// restart and with another page size.
func TestDamagedEventIsFetchedAgain(t *testing.T) {
	for name, damage := range map[string]func(string) string{
		"ciphertext":  func(e string) string { return garble(e, "ciphertext") },
		"id":          func(e string) string { return garble(e, "eventId") },
		"stream":      func(e string) string { return garble(e, "streamId") },
		"owner":       func(e string) string { return garble(e, "ownerId") },
		"another id":  func(e string) string { return strings.Replace(e, "2-0000-other", "1-0000-other", 1) },
		"no envelope": func(string) string { return "null" },
	} {
		t.Run(name, func(t *testing.T) {
			d, s, c := scripted(t, Options{})
			by := d.author(t)
			one, two, three := by.event(), by.event(), by.event()
			h := shelve(s, one, damage(two), three)
			wantMissing(t, d, 1)
			has(t, d, "n3", "1")
			h.set(one, two, three)
			restarted, err := Open(d.dir, c.is(Options{PullEvents: 1}))
			if err != nil {
				t.Fatal(err)
			}
			wantMissing(t, restarted, 0)
			has(t, restarted, "n2", "1")
			if err := restarted.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}
