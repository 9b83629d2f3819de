package sqldb

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// diary is a Store that records its calls. A request's name says what it does.
type diary struct {
	*Writer[string]
	db        *DB
	calls     []string
	badBegins int  // how many more calls of Begin fail
	doomed    bool // the open transaction cannot commit
	pages     int64
}

func newDiary(t *testing.T, maxGroup int) *diary {
	db, err := OpenDB(Options{Path: filepath.Join(t.TempDir(), "some.db"), ErrClosed: errOver, Synchronous: "OFF"},
		func(d *DB) error {
			return errors.Join(d.Writer.EnableWAL(), d.Writer.Script("CREATE TABLE t (name)"))
		})
	wantErr(t, "open", err, nil)
	t.Cleanup(func() { wantErr(t, "close", db.Close(), nil) })
	d := &diary{Writer: NewWriter(NewQueue[string](100, 4*groupBytes, errOver), maxGroup), db: db}
	d.MinGroupTime = time.Hour // how slow the machine is must not count
	return d
}

func sizeOf(r string) int64 {
	if r == "big" {
		return groupBytes / 2
	}
	return 1
}

func (d *diary) put(names string) {
	for r := range strings.FieldsSeq(names) {
		if err := d.Put(r, sizeOf(r)); err != nil {
			d.note("%s:%v", r, err)
		}
	}
}

// run returns the calls that the writer makes until it is idle.
func (d *diary) run(background func()) string {
	d.Run(d, func(idle bool) {
		if idle {
			d.Stop()
		}
	}, background)
	return strings.Join(d.calls, " ")
}

func (d *diary) note(format string, args ...any) {
	d.calls = append(d.calls, fmt.Sprintf(format, args...))
}

func (d *diary) Begin() error {
	if d.badBegins > 0 {
		d.badBegins--
		d.put("late")
		return errors.New("locked")
	}
	d.note("begin")
	d.doomed = false
	return d.db.Writer.Begin()
}

func (d *diary) Apply(r string) Outcome {
	d.note("%s", r)
	switch r {
	case "refused":
		return Outcome{Err: errors.New("no")}
	case "spoils":
		return Outcome{Err: errors.New("broken"), Spoiled: true}
	case "locks":
		d.badBegins = 1
		return Outcome{Err: errors.New("broken"), Spoiled: true}
	case "dooms":
		d.doomed = true
	case "invites":
		d.put("guest")
	case "stops":
		d.Stop()
	}
	err := d.db.Writer.Exec("INSERT INTO t VALUES (?)", r)
	return Outcome{Err: err, Spoiled: err != nil, More: r == "long"}
}

func (d *diary) Commit() error {
	if d.doomed {
		return errors.New("doomed")
	}
	d.note("commit")
	return d.Writer.Commit(d.db, d.pages)
}

func (d *diary) Rollback() {
	d.note("rollback")
	d.db.Writer.Rollback()
}

func (d *diary) Answer(r string, o Outcome) {
	d.Release(sizeOf(r))
	switch {
	case o.Err != nil:
		d.note("%s:%v", r, o.Err)
	case o.More:
		d.note("%s:more", r)
	default:
		d.note("%s:ok", r)
	}
}

// SQLDB-4.
func TestWriter(t *testing.T) {
	f := func(rule, requests, want string, change func(*diary)) {
		t.Helper()
		d := newDiary(t, 3)
		if change != nil {
			change(d)
		}
		d.put(requests)
		if got := d.run(func() {}); got != want {
			t.Errorf("%s:\n got %s\nwant %s", rule, got, want)
		}
		rows, err := d.db.Writer.Int("SELECT count(*) FROM t")
		if stored := strings.Count(want, ":ok") + strings.Count(want, ":more"); err != nil || rows != int64(stored) {
			t.Errorf("%s: %d rows, want %d: %v", rule, rows, stored, err)
		}
		if count, bytes := d.Load(); count != 0 || bytes != 0 {
			t.Errorf("%s: %d requests of %d bytes are left", rule, count, bytes)
		}
	}
	f("no transaction without a request", "", "", nil)
	f("answers follow the commit", "a long", "begin a long commit a:ok long:more", nil)
	f("an arrival joins the open group", "invites", "begin invites guest commit invites:ok guest:ok", nil)
	f("bounded by count", "a b c d", "begin a b c commit a:ok b:ok c:ok begin d commit d:ok", nil)
	f("bounded by bytes", "big big a", "begin big big commit big:ok big:ok begin a commit a:ok", nil)
	f("bounded by time, but never empty", "a", "begin a commit a:ok", func(d *diary) { d.MinGroupTime = 0 })
	f("a refusal keeps the group", "a refused b", "begin a refused b commit a:ok refused:no b:ok", nil)
	f("a spoiled group is retried one by one", "a spoils b",
		"begin a spoils rollback begin a commit a:ok begin spoils rollback spoils:broken begin b commit b:ok", nil)
	f("so is one that cannot commit", "dooms a",
		"begin dooms a rollback begin dooms rollback dooms:doomed begin a commit a:ok", nil)
	f("a retry that cannot begin fails", "locks", "begin locks rollback locks:locked begin late commit late:ok", nil)
	f("a failed begin spares arrivals", "a b", "a:locked b:locked begin late commit late:ok",
		func(d *diary) { d.badBegins = 1 })
	f("a failed begin fails one group", "a b c d", "a:locked b:locked c:locked begin d late commit d:ok late:ok",
		func(d *diary) { d.badBegins = 1 })
	f("a stop ends the open group and fails the rest", "stops a invites b c",
		"begin stops a invites guest:over commit stops:ok a:ok invites:ok b:over c:over", nil)
}

func TestWriterTakesTurns(t *testing.T) {
	d := newDiary(t, 1)
	d.put("a b")
	got := d.run(func() { d.note("background") })
	if want := "begin a commit a:ok background begin b commit b:ok background"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWriterStats(t *testing.T) {
	d := newDiary(t, 3)
	d.pages = checkpointPages / 2
	d.put("a b c d e f g spoils")
	if load := d.TakeLoad(0); load != (Load{QueuedBytes: 8, QueueLimit: 4 * groupBytes}) {
		t.Errorf("before: %+v", load)
	}
	d.run(func() {})
	st := d.Stats()
	if st.Groups != 3 || st.Requests != 7 || st.MaxGroup != 3 || st.Checkpoints != 1 || st.MaxCommit > st.CommitTime {
		t.Errorf("%+v", st)
	}
	if load := d.TakeLoad(7); load != (Load{Commits: 3, Events: 7, LongestCommit: st.MaxCommit, QueueLimit: 4 * groupBytes}) {
		t.Errorf("after: %+v", load)
	}
	if load := d.TakeLoad(7); load.LongestCommit != 0 {
		t.Errorf("again: %+v", load)
	}
}
