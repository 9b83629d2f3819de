package history_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// limitedLog reports limits, and leaves trimming to the test.
type limitedLog struct{ *historytest.Memory }

func (l limitedLog) State(ctx context.Context) (history.State, error) {
	s, err := l.Memory.State(ctx)
	s.MaxBytes, s.MaxAge = 1, time.Minute
	return s, err
}

// Covers R857.
func TestEventsDroppedBeforeTheirAgeAreReported(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		var lines strings.Builder
		n := &node{t: t, Journal: history.New(history.Config{Log: limitedLog{log}, Logger: slog.New(slog.NewTextHandler(&lines, nil))})}
		if err := n.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		defer n.Close(t.Context())
		write := func(fleet, text string) {
			r := history.Record{Fleet: fleet, Text: []byte(text)}
			n.call(func(done func(error)) error { return n.Submit([]history.Record{r, r}, done) }).is(nil)
		}
		trim := func(to uint64, want int64) {
			t.Helper()
			log.TrimTo(to)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			if got := n.Stats().DroppedEarly; got != want {
				t.Errorf("after a trim to %d, %d events count as dropped early, want %d", to, got, want)
			}
		}
		write("quiet", "old")
		time.Sleep(time.Minute)
		trim(1, 0)
		if reach := n.Stats().Reach; reach != time.Minute { // R2825
			t.Errorf("after a trim by age, the reach is %v", reach)
		}
		write("quiet", "a")
		write("noisy", "bcd")
		trim(2, 2)
		trim(3, 4)
		if reach := n.Stats().Reach; reach.Round(time.Second) != 20*time.Second {
			t.Errorf("after a trim for space, the reach is %v", reach)
		}
		if got := lines.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "largest_fleet=noisy its_percent=75") {
			t.Errorf("logged %q", got)
		}
	})
}
