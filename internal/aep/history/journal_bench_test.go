package history_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

type discard struct{}

func (discard) Reset(history.State)                             {}
func (discard) Apply(context.Context, []history.Record)         {}
func (discard) Dropped(history.Cursor, map[string]history.Drop) {}
func (discard) Skipped(history.Cursor)                          {}
func (discard) Restored()                                       {}

// BenchmarkSubmit measures the journal alone, for 100 events of 600 bytes.
func BenchmarkSubmit(b *testing.B) {
	j := history.New(history.Config{Log: historytest.NewMemory()})
	if err := j.Start(b.Context(), discard{}); err != nil {
		b.Fatal(err)
	}
	defer j.Close(b.Context())
	var words strings.Builder
	for range 100 {
		for range 8 {
			words.WriteString(`"type":"tool.call.finished","source":"agent","id"` + rand.Text())
		}
		words.WriteByte(' ')
	}
	batch, result := records(words.String()), make(chan error, 1)
	b.ReportAllocs()
	for b.Loop() {
		err := j.Submit(batch, func(err error) { result <- err })
		if err == nil {
			err = <-result
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
