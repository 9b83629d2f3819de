package derived_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	allParts   = math.MaxInt
	allBatches = math.MaxUint64
)

// modelRelay is one run of a relay on the model's file.
type modelRelay struct {
	aeptest.FileRig
	name   string
	claims []*aeptest.Wire

	mu sync.Mutex
	// Guarded by mu.
	partsOfSave int           // how many parts of each save succeed
	killed      bool          // a save that fails stands for the end of the process
	part        int           // of the current save
	readsTo     uint64        // the last batch that the follower may read
	moved       chan struct{} // closed when readsTo changes
}

func startModelRelay(t *testing.T, name string, cfg historystore.Config) *modelRelay {
	r := &modelRelay{name: name, partsOfSave: allParts, readsTo: allBatches, moved: make(chan struct{})}
	r.FileRig = aeptest.FileRig{FileConfig: cfg, Faults: r}
	r.Start(t)
	return r
}

func (r *modelRelay) stop() {
	if err := errors.Join(r.Journal.Close(r.T.Context()), r.File.Close()); err != nil {
		r.T.Fatal(err)
	}
}

// cutSaves makes each save fail after some parts.
func (r *modelRelay) cutSaves(parts int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.partsOfSave = parts
}

// killAfter makes the next stop a kill, after some parts of its save.
func (r *modelRelay) killAfter(parts int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.partsOfSave = parts
	r.killed = true
}

func (r *modelRelay) IsKilled() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.killed
}

func (r *modelRelay) savesFail() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.partsOfSave != allParts
}

func (r *modelRelay) BeforeSave(p history.Part) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.First {
		r.part = 0
	}
	r.part++
	if r.part > r.partsOfSave {
		return errors.New("the save is cut")
	}
	return nil
}

// readTo holds the follower after a batch.
func (r *modelRelay) readTo(batch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readsTo = batch
	close(r.moved)
	r.moved = make(chan struct{})
}

func (r *modelRelay) limit() (batch uint64, moved <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.readsTo, r.moved
}

func (r *modelRelay) lags() bool {
	batch, _ := r.limit()
	return batch != allBatches
}

func (r *modelRelay) BeforeBatch(ctx context.Context, number uint64) error {
	for {
		batch, moved := r.limit()
		if number <= batch {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// spreadNextSave puts about a part's worth of keys after each of some sessions, so that
// the next save stores those in different parts.
func (r *modelRelay) spreadNextSave(fleet string, sessions []string) {
	table := r.Hub.StoredFleet(fleet).Summaries
	for _, session := range sessions {
		for i := range 96 {
			table.Delete(fmt.Sprint(session, "-none", i), summary.Place{})
		}
	}
}

// evictSummaries presses on the memory for summaries until some of a fleet's have left it. The
// ballast bypasses the log, because storing 8 MiB would take most of the test's time.
func evictSummaries(r *aeptest.FileRig, fleet string, sessions []string, count int) {
	set, table := r.Hub.Summaries, r.Hub.StoredFleet(fleet).Summaries
	held := func() (n int) {
		for _, session := range sessions {
			if _, ok := table.ExtentOf(session); ok {
				n++
			}
		}
		return n
	}
	keep := max(held()-count, 0)
	large, small := ballast()
	var added []string
	add := func(ev *aep.Event) {
		table.Add(summary.Write{Event: ev, Pos: math.MaxInt32, Millis: time.Now().UnixMilli()})
		added = append(added, ev.Session())
	}
	for i := 0; i < len(large) && set.Bytes()+largeBallastBytes+(8<<10) < set.Limit(); i++ {
		add(large[i])
	}
	for i := 0; i < len(small) && held() > keep; i++ { // small steps let only some go
		add(small[i])
	}
	for _, session := range added {
		table.Delete(session, summary.Place{})
	}
}

const largeBallastBytes = 60 << 10

// ballast returns open questions, which stay in memory longest. Each has its own person,
// so that they push out anybody's summaries.
var ballast = sync.OnceValues(func() (large, small []*aep.Event) {
	question := func(session string, size int) *aep.Event {
		e := relaytest.Event{Type: "attention.requested", Session: session}
		e.Extra = fmt.Sprintf(`"sluiceperson":%q`, session)
		e.Data = `{"prompt":"` + strings.Repeat("x", size) + `"}`
		var scanner aep.Scanner
		if err := scanner.Scan([]byte(e.JSON())); err != nil {
			panic(err)
		}
		ev, err := scanner.Event()
		if err != nil {
			panic(err)
		}
		return ev
	}
	for i := range 150 {
		large = append(large, question(fmt.Sprint("large", i), largeBallastBytes))
		small = append(small, question(fmt.Sprint("small", i), 1))
	}
	return large, small
})

// decodeQuery decodes the answer to a fleet's query.
func decodeQuery(r *aeptest.FileRig, fleet, target string, answer any) {
	r.T.Helper()
	hops := make(chan func(), 1)
	r.Loop.BindHop(func(f func()) { hops <- f })
	w := r.Ask("GET "+target, "Authorization: Bearer t-"+fleet)
	defer w.Reset()
	(<-hops)()
	r.Run()
	if err := json.Unmarshal([]byte(w.WantResponse(" 200 ")), answer); err != nil {
		r.T.Fatalf("%s: %v", target, err)
	}
}

// listedRow is a row as a relay lists it.
type listedRow struct {
	modelRow
	incomplete bool
}

// rows returns a fleet's rows by session.
func (r *modelRelay) rows(fleet string) map[string]listedRow {
	var page struct {
		More     bool
		Sessions []struct {
			Session, State, Run string
			Events              int
			Open                int `json:"open_questions"`
			Incomplete          bool
			Usage               struct {
				Input  int `json:"input_tokens"`
				Output int `json:"output_tokens"`
				Cost   int
			}
		}
	}
	decodeQuery(&r.FileRig, fleet, "/sessions?since=1999-01-01T00:00:00Z&limit=1000", &page)
	rows := map[string]listedRow{}
	for _, s := range page.Sessions {
		if _, twice := rows[s.Session]; twice || page.More {
			r.T.Fatalf("%s lists %s twice, or has another page", r.name, s.Session)
		}
		if isOTelSession(s.Session) {
			s.State = ""
		}
		used := spending{s.Usage.Input, s.Usage.Output, s.Usage.Cost}
		rows[s.Session] = listedRow{modelRow{s.State, s.Run, s.Events, s.Open, used}, s.Incomplete}
	}
	delete(rows, fillerSession)
	return rows
}

// totals returns a fleet's totals by job, and since when they are complete.
func (r *modelRelay) totals(fleet string, zone *time.Location) (map[string]jobTotals, time.Time) {
	var answer struct {
		CompleteSince time.Time `json:"complete_since"`
		Rows          []struct {
			Day, Project, Agent string
			Input               int `json:"input_tokens"`
			Output              int `json:"output_tokens"`
			Cost                struct{ USD int }
		}
	}
	decodeQuery(&r.FileRig, fleet, "/usage?since=1999-01-01&until=2999-01-01&by=day,project,agent&tz="+zone.String(), &answer)
	all := map[string]jobTotals{}
	for _, row := range answer.Rows {
		if all[row.Project] == nil {
			all[row.Project] = jobTotals{}
		}
		all[row.Project].add(totalKey{row.Day, row.Agent}, spending{row.Input, row.Output, row.Cost.USD})
	}
	return all, answer.CompleteSince
}
