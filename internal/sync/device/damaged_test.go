package device

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// scriptedLog is a scripted relay's event log. An event's cursor is its index plus
// one, and "" is an event that was removed.
type scriptedLog struct {
	mu sync.Mutex
	// Guarded by mu.
	events []string
}

func newScriptedLog(s *script, events ...string) *scriptedLog {
	h := &scriptedLog{events: events}
	s.on("pull", h.pull)
	return h
}

func (h *scriptedLog) set(events ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = events
}

func (h *scriptedLog) pull(w http.ResponseWriter, r *http.Request, body []byte) {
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
			h := newScriptedLog(s, one, damage(two), three)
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

func accept(t *testing.T, d *Device, want int64) {
	t.Helper()
	if n, err := d.AcceptDamaged(); n != want || err != nil {
		t.Fatalf("accepted %d, want %d: %v", n, want, err)
	}
}

func forgetRelay(t *testing.T, d *Device) {
	t.Helper()
	rel := relayOf(t, d)
	if _, err := d.store.Forget(rel.ID, rel.Generation, start); err != nil {
		t.Fatal(err)
	}
}

// D40: an event that its relay no longer has stays missing until a later
// version of its row arrives.
func TestVanishedEventStaysMissing(t *testing.T) {
	for _, how := range []string{"compacted", "wiped", "removed"} {
		t.Run(how, func(t *testing.T) {
			d, s, _ := scripted(t, Options{})
			by := d.author(t)
			one, two := by.event(), by.event()
			h := newScriptedLog(s, one, garble(two, "ciphertext"))
			wantMissing(t, d, 1)
			h.set(one)
			switch how {
			case "wiped":
				forgetRelay(t, d)
			case "removed":
				if err := d.RemoveRelay(s.URL); err != nil {
					t.Fatal(err)
				}
				join(t, d, s.URL)
			}
			wantMissing(t, d, 1)
			if list, err := d.Damaged(); err != nil || len(list) != 1 || !list[0].Gone {
				t.Errorf("%+v, %v", list, err)
			}
			later, err := d.seal(by.id, devicestore.Row{Key: note("n2"), HLC: fmt.Sprint(start.UnixMilli()+9, "-0000-other"), Deleted: true, Schema: 1})
			if err != nil {
				t.Fatal(err)
			}
			h.set(one, "", string(later))
			wantMissing(t, d, 0)
		})
	}
}

// D40: an event with a damaged name is recovered from a page that has lost
// another event to compaction.
func TestDamagedNameOnCompactedPage(t *testing.T) {
	for _, member := range []string{"eventId", "streamId"} {
		d, s, _ := scripted(t, Options{})
		by := d.author(t)
		one, two := by.event(), by.event()
		h := newScriptedLog(s, garble(one, member), two)
		wantMissing(t, d, 1)
		h.set(one, "", by.event())
		wantMissing(t, d, 0)
		has(t, d, "n1", "1")
	}
}

// D40: an intact copy from any relay is enough.
func TestIntactCopyFromAnotherRelay(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	e, other := d.author(t).event(), newScript(t)
	newScriptedLog(s, garble(e, "ciphertext"))
	wantMissing(t, d, 1)
	newScriptedLog(other, e)
	join(t, d, other.URL)
	wantMissing(t, d, 0)
}

// D41: accepted damage is not requested or reported again, and hides no new
// damage that looks the same.
func TestAcceptedDamageStaysAccepted(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	by := d.author(t)
	events := []string{garble(by.event(), "ciphertext"), garble(by.event(), "eventId"), "null"}
	h := newScriptedLog(s, events...)
	wantMissing(t, d, 3)
	accept(t, d, 3)
	s.count("pull")
	if wantMissing(t, d, 0); s.count("pull") != 2 { // the script has no account, so Sync drains twice
		t.Error("an accepted page was requested again")
	}
	forgetRelay(t, d)
	wantMissing(t, d, 0)
	h.set(append(events, "null")...)
	wantMissing(t, d, 1)
}

// D41: nothing that would make a loss final runs while events are missing.
func TestMissingEventsBlockPurgeAndRekey(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	newScriptedLog(s, "null")
	if err := d.Rekey(t.Context(), owner(t), RekeyOptions{}); !errors.Is(err, ErrRekeyUnready) || !errors.Is(err, ErrMissing) {
		t.Errorf("re-key: %v", err)
	}
	if _, err := d.Purge(start); !errors.Is(err, ErrMissing) {
		t.Errorf("purge: %v", err)
	}
}

// D40: Follow retries with growing pauses, and pulls new events meanwhile.
func TestFollowRetriesWithBackoff(t *testing.T) {
	d, s, c := scripted(t, Options{})
	by := d.author(t)
	one, two := by.event(), by.event()
	h := newScriptedLog(s, garble(one, "ciphertext"))
	s.on("health", say(200, `{"ok":true,"features":["wait"]}`))
	s.on("wait", h.pull)
	_, p := loner(t, d)
	pullsAfter := func(pause time.Duration) int {
		t.Helper()
		c.advance(pause)
		p.soon.Store(true)
		if _, err := p.once(t.Context()); err != nil {
			t.Fatal(err)
		}
		return s.count("pull")
	}
	pullsAfter(0)
	h.set(garble(one, "ciphertext"), two)
	for i := range 13 {
		half := min(d.o.Pace<<i, maxRetryPause) / 2
		if early, due := pullsAfter(half-time.Second), pullsAfter(half+time.Second); early != 0 || due != 2 {
			t.Fatalf("retry %d: %d pulls too early, %d when due", i, early, due)
		}
	}
	has(t, d, "n2", "1")
	if !relayOf(t, d).SyncedAt.IsZero() {
		t.Error("synced while an event was missing")
	}
	h.set(one, two)
	pullsAfter(maxRetryPause)
	has(t, d, "n1", "1")
	if st, err := d.Status(); err != nil || st.Relays[0].State != StateSynced {
		t.Errorf("%+v, %v", st, err)
	}
}

// D40: the list is bounded, and what does not fit is still recovered.
func TestDamageBeyondTheListIsRecovered(t *testing.T) {
	const listed = devicestore.MaxDamaged
	d, s, _ := scripted(t, Options{})
	h := newScriptedLog(s, slices.Repeat([]string{"null"}, listed+2)...)
	wantMissing(t, d, listed+1)
	list, err := d.Damaged()
	if err != nil || !slices.ContainsFunc(list, func(e devicestore.Damaged) bool { return e.Reason == devicestore.Unlisted }) {
		t.Errorf("%+v, %v", list, err)
	}
	by := d.author(t)
	h.set(append(slices.Repeat([]string{by.event()}, listed), by.event(), by.event())...)
	if r := wantMissing(t, d, 0); r.Rows != 3 {
		t.Errorf("%+v", r)
	}
}

// D40: format version 1 only counted skipped events, so their relay is read
// again from the start, once.
func TestUpgradeRecoversSkippedEvents(t *testing.T) {
	in, s := newInstallations(t), newScript(t)
	dir := in.version1()
	c, err := sqldb.Open(sqldb.Source(directory(dir).path(databaseFile), patience))
	in.ok(err)
	in.ok(errors.Join(c.Script(`INSERT INTO refusals VALUES (1, 'bad_tag', 3, '', 1), (2, 'bad_page', 1, '', 1);
		UPDATE relays SET url = '`+s.URL+`' WHERE id = 1`), c.Close()))
	in.o.Transport, in.o.PullEvents = nil, 1
	d := in.open(dir)
	if st, err := d.Status(); err != nil || st.Relays[0].Missing != 1 || st.Relays[1].Missing != 0 {
		t.Fatalf("%+v, %v", st, err)
	}
	by := d.author(t)
	newScriptedLog(s, by.event(), "null", by.event())
	in.ok(d.newLink(relayOf(t, d), true, nil).pullOnce(t.Context()))
	has(t, d, "n1", "1")
	has(t, d, "n2", "1")
	if list, err := d.Damaged(); err != nil || len(list) != 1 || list[0].Reason != reasonBadEnvelope {
		t.Errorf("%+v, %v", list, err)
	}
}
