package aeptest

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// CountingLog counts the batches that are read.
type CountingLog struct {
	*historytest.Memory
	BatchesRead atomic.Int64
}

func (l *CountingLog) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	slice, err := l.Memory.Read(ctx, from, to, maxBytes)
	l.BatchesRead.Add(int64(len(slice.Batches)))
	return slice, err
}

// PagingRig has a history, and stores batches of the fleet blue.
type PagingRig struct {
	*Rig
	Log *CountingLog
}

// WithPaging runs a test on a node whose history is in memory, in simulated time.
func WithPaging(t *testing.T, test func(*testing.T, PagingRig)) {
	synctest.Test(t, func(t *testing.T) {
		log := &CountingLog{Memory: historytest.NewMemory()}
		test(t, PagingRig{NewHistoryRig(t, history.Config{Log: log}), log})
	})
}

// Submit stores records as one batch, and waits until they are applied.
func (r PagingRig) Submit(records ...history.Record) {
	done := make(chan error, 1)
	if err := r.Journal.Submit(records, func(err error) { done <- err }); err != nil || <-done != nil {
		r.T.Fatal("not stored", err)
	}
}

// Append stores events of the fleet blue as one batch, without admitting them.
func (r PagingRig) Append(events ...string) {
	var records []history.Record
	for _, text := range events {
		records = append(records, history.Record{Fleet: "blue", Session: Parsed(r.T, text).Session(), Text: []byte(text)})
	}
	r.Submit(records...)
}

// Evict pushes all other sessions out of the buffers.
func (r PagingRig) Evict() {
	for i := range 20 {
		r.Append(StartOf("b", fmt.Sprint("other", i, "-", r.Config.Events.Next())))
	}
}

// AnswerPage has the members that tests read in a page of events, sessions or usage.
type AnswerPage struct {
	Events []struct{ Seq int }
	Total  struct {
		Input int `json:"input_tokens"`
	}
	Sessions []struct {
		Session string
		Events  int
		Last    struct{ Seq int } `json:"last_event"`
	}
	More         bool
	Cursor, Next string
}

// Page returns the answer to a query of the fleet blue.
func (r PagingRig) Page(target string) (p AnswerPage) {
	r.T.Helper()
	hops := make(chan func(), 1)
	r.Loop.BindHop(func(f func()) { hops <- f })
	w := r.Ask("GET "+target, "Authorization: Bearer t-blue")
	(<-hops)()
	r.Run()
	if err := json.Unmarshal([]byte(w.WantResponse(" 200 ")), &p); err != nil || p.More != (p.Next != "") {
		r.T.Fatalf("%s: %+v, %v", target, p, err)
	}
	return p
}
