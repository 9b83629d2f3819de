package derived_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// countingFile is a history.db that counts the summaries that are saved, and the items that
// are looked up.
type countingFile struct {
	*historystore.Log
	saved, lookups atomic.Int64
	// extraBytes is added to the size of the summaries until one is erased.
	extraBytes atomic.Int64
	// cutsSaves makes it fail after the first part of each save.
	cutsSaves atomic.Bool
	// failsSaves makes every part fail.
	failsSaves atomic.Bool
	// getTime is how long each Get takes, as a time.Duration.
	getTime atomic.Int64
	// parts counts the parts that are saved, and saveWait is how long each says that it waited.
	parts, saveWait atomic.Int64
	// afterPart runs once, after the next part is stored.
	afterPart atomic.Pointer[func()]
	// afterMeasuring runs once, when the size of the summaries has next been read.
	afterMeasuring atomic.Pointer[func()]
	// usageRead counts the items of usage that are read.
	usageRead atomic.Int64
	// afterAllUsage, if set, runs after each AllUsage, and gives its result.
	afterAllUsage func() error
}

func (l *countingFile) AllUsage(visit func(history.Item)) error {
	err := l.Log.AllUsage(l.counted(visit))
	if l.afterAllUsage != nil {
		return l.afterAllUsage()
	}
	return err
}

func (l *countingFile) Usage(fleet, from, before string, visit func(history.Item)) error {
	return l.Log.Usage(fleet, from, before, l.counted(visit))
}

func (l *countingFile) counted(visit func(history.Item)) func(history.Item) {
	return func(it history.Item) {
		l.usageRead.Add(1)
		visit(it)
	}
}

func (l *countingFile) Save(ctx context.Context, p history.Part) error {
	if l.failsSaves.Load() || (!p.First && l.cutsSaves.Load()) {
		return errors.New("killed")
	}
	for _, it := range p.Items {
		if it.Kind != history.ItemSummary {
			continue
		}
		l.saved.Add(1)
		if it.Data == nil {
			l.extraBytes.Store(0)
		}
	}
	l.parts.Add(1)
	err := l.Log.Save(ctx, p)
	if f := l.afterPart.Swap(nil); f != nil {
		(*f)()
	}
	return err
}

func (l *countingFile) SaveWait() time.Duration { return time.Duration(l.saveWait.Load()) }

func (l *countingFile) Get(key history.ItemKey) (history.Item, error) {
	l.lookups.Add(1)
	time.Sleep(time.Duration(l.getTime.Load()))
	return l.Log.Get(key)
}

func (l *countingFile) SummaryBytes() (map[string]int64, error) {
	sizes, err := l.Log.SummaryBytes()
	if sizes["blue"] > 0 {
		sizes["blue"] += l.extraBytes.Load()
	}
	if f := l.afterMeasuring.Swap(nil); f != nil {
		(*f)()
	}
	return sizes, err
}

// rig is a node on a history.db, in simulated time. It has the real sink, but no loop and no
// socket. Its events belong to the fleet blue.
type rig struct {
	t       *testing.T
	cfg     historystore.Config
	plan    memory.Plan
	file    *countingFile
	hub     *hub.Hub
	node    *store.Store
	journal *history.Journal
	// afterAllUsage is that of each start's file.
	afterAllUsage func() error
}

func withFile(t *testing.T, cfg historystore.Config, test func(*testing.T, *rig)) {
	withFileAndPlan(t, cfg, memory.Plan{}, test)
}

// withLittleMemory is withFile for the tests that call overflow. The quick run has an eighth
// of the usual memory for summaries, so that few events fill it.
func withLittleMemory(t *testing.T, test func(*testing.T, *rig)) {
	plan := slow.Size(memory.Plan{Limit: 64 << 20, Budget: 1 << 20}, memory.Plan{})
	withFileAndPlan(t, historystore.Config{MaxBytes: 64 << 20}, plan, test)
}

func withFileAndPlan(t *testing.T, cfg historystore.Config, plan memory.Plan, test func(*testing.T, *rig)) {
	cfg.Path, cfg.NoSync = filepath.Join(t.TempDir(), historystore.FileName), true
	cfg.PollInterval, cfg.UpkeepInterval = 10*time.Second, 10*time.Second
	synctest.Test(t, func(t *testing.T) {
		r := &rig{cfg: cfg, plan: plan}
		r.start(t)
		test(t, r)
	})
}

func newHub() *hub.Hub {
	events := stream.NewLog(1<<12, 64<<20)
	return hub.New(&hub.Config{
		Auth: auth.New(), Log: slog.New(slog.DiscardHandler), Events: events, Started: time.Now(), UsageDays: 400,
		Buffers: session.New(session.Config{EventsPerSession: 1000, Sessions: 10, Gradual: true}, events),
	})
}

func (r *rig) start(t *testing.T) {
	log, err := historystore.Open(r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	r.t = t
	r.file = &countingFile{Log: log, afterAllUsage: r.afterAllUsage}
	r.hub = newHub()
	r.hub.Memory = r.plan
	r.hub.Summaries.FitMemory(r.plan)
	r.node = store.New(r.hub, "boot", store.Hooks{OnBoot: func(string) {}}) // it has no peers to end
	r.node.Attach(nil)
	j := history.New(history.Config{Log: r.file})
	r.journal = j
	if err := j.Start(t.Context(), r.node.UseJournal(j)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.Close(t.Context()) })
}

func (r *rig) stop(t *testing.T) {
	if err := errors.Join(r.journal.Close(t.Context()), r.file.Close()); err != nil {
		t.Fatal(err)
	}
}

func (r *rig) restart(t *testing.T) {
	r.stop(t)
	r.start(t)
}

// submit stores one batch, and waits until it is applied.
func (r *rig) submit(records ...history.Record) {
	r.t.Helper()
	done := make(chan error, 1)
	err := r.journal.Submit(records, func(err error) { done <- err })
	if err == nil {
		err = <-done
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) store(events ...string) {
	r.t.Helper()
	var records []history.Record
	for _, text := range events {
		records = append(records, history.Record{Fleet: "blue", Session: aeptest.Parsed(r.t, text).Session(), Text: []byte(text)})
	}
	r.submit(records...)
}

// crowdBytes is the size of a large question.
const crowdBytes = 60 << 10

// crowd stores n sessions with large questions, and returns them as they are listed. Each has
// its own person, so that they push out anybody's summaries.
func (r *rig) crowd(n int) (listed []string) {
	for i := range n {
		name := fmt.Sprint("crowd", i)
		r.store(aeptest.OfSession(name, questionOf(name, crowdBytes)))
		listed = slices.Insert(listed, 0, name+":1")
	}
	return listed
}

// overflow crowds the memory for summaries with half as much again as it holds. It returns
// the name of the last session.
func (r *rig) overflow() (last string) {
	r.t.Helper()
	n := int(r.hub.Summaries.Limit() * 3 / 2 / crowdBytes)
	r.crowd(n)
	if _, held := r.hub.StoredFleet("blue").Summaries.ExtentOf("crowd0"); held {
		r.t.Fatal("no summary has left memory")
	}
	return fmt.Sprint("crowd", n-1)
}

// claim does what an agent's socket does when it claims a session.
func (r *rig) claim(session string) {
	f := r.hub.StoredFleet("blue")
	r.node.LoadSummary(f, session)
	f.Summaries.SetClaimed(session, true)
	synctest.Wait()
}

// wantListed checks all summaries, in memory or not, as "name:events" and the latest first.
func (r *rig) wantListed(want ...string) {
	r.t.Helper()
	f, all := r.hub.StoredFleet("blue"), new(aep.Filter)
	cataloged, err := r.node.ReadCatalog("blue", derived.CatalogQuery{Fleet: f, Filter: all, Count: math.MaxInt})
	if err != nil || cataloged.Damaged || cataloged.Cutoff != (summary.Place{}) {
		r.t.Fatalf("the catalog answers %+v, %v", cataloged, err)
	}
	var writes []summary.LastWrite
	for _, table := range []*summary.Table{f.Summaries, cataloged.Table} {
		if table != nil {
			table.Each(all, false, func(w summary.LastWrite) { writes = append(writes, w) })
		}
	}
	slices.SortFunc(writes, func(a, b summary.LastWrite) int { return b.At.Compare(a.At) })
	var got []string
	for _, w := range writes {
		got = append(got, fmt.Sprint(w.Session, ":", r.eventsOf(w.Session)))
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("listed %v, want %v", got, want)
	}
}

// eventsOf returns the number of events in a session's summary, as a list shows it.
func (r *rig) eventsOf(session string) int {
	r.t.Helper()
	table, err := r.node.TableOf(r.hub.StoredFleet("blue"), session)
	if err != nil {
		r.t.Fatal(err)
	}
	description, found := table.Description(session, new(aep.Filter))
	if !found {
		r.t.Fatalf("%s has no summary", session)
	}
	var listed struct{ Events int }
	members := description.Text(nil, aep.CeilingAt(aep.LevelNone))
	if err := json.Unmarshal(fmt.Appendf(nil, "{%s}", members), &listed); err != nil {
		r.t.Fatal(err)
	}
	return listed.Events
}

func (r *rig) wantTokens(want int) {
	r.t.Helper()
	got := 0
	today := usage.DayOf(time.Now().UnixMilli())
	r.hub.StoredFleet("blue").Usage.Each(today-1, today, func(total usage.Total) { got += int(total.Input) })
	if got != want {
		r.t.Errorf("%d tokens in all, want %d", got, want)
	}
}

func startOf(session string) string {
	return aeptest.OfSession(session, aeptest.Typed(1, "session.started", ""))
}

func usageEvent(seq, tokens int, cost string) string {
	return aeptest.Typed(seq, aep.TypeUsage, fmt.Sprintf(`,"data":{"gen_ai.usage.input_tokens":%d,"gen_ai.usage.output_tokens":1,`+
		`"cost":{"total":%s,"currency":"USD"}}`, tokens, cost))
}

func questionOf(person string, promptBytes int) string {
	return aeptest.Typed(0, "attention.requested", fmt.Sprintf(`,"sluiceperson":%q,"data":{"prompt":"%s"}`, person, strings.Repeat("x", promptBytes)))
}

// questionsOf returns a question in each of the sessions PERSON0 and so on.
func questionsOf(person string, n, promptBytes int) (events []string) {
	text := questionOf(person, promptBytes)
	for i := range n {
		events = append(events, aeptest.OfSession(fmt.Sprint(person, i), text))
	}
	return events
}
