package hub_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R2403.
func TestARerunWithoutANewEpochIsCountedAndLogged(t *testing.T) {
	began := time.Now()
	run := func(ids string, epoch uint64, at time.Time) (events []string) {
		for seq, typ := range []string{"session.started", "progress.status", "session.ended"} {
			events = append(events, relaytest.Event{
				ID: fmt.Sprint(ids, seq), Type: typ, Session: "job", Epoch: epoch, Seq: uint64(seq), Time: at.Format(time.RFC3339),
			}.JSON())
		}
		return events
	}
	first, nextHour := run("a", 1, began), began.Add(time.Hour)
	for name, c := range map[string]struct {
		before, after []string
		evicted       bool
		want          int64
	}{
		"a rerun":                 {before: first, after: run("b", 1, began), want: 3},
		"with the same ids":       {before: first, after: run("a", 1, began.Add(time.Second)), want: 3},
		"with a lower epoch":      {before: first, after: run("b", 0, nextHour), want: 3},
		"after an eviction":       {before: first, after: run("b", 1, nextHour), evicted: true, want: 3},
		"with a new epoch":        {before: first, after: run("b", 2, nextHour)},
		"a resend":                {before: first, after: first},
		"a resend after eviction": {before: first, after: first, evicted: true},
		"late events":             {before: first[2:], after: first[:2]},
	} {
		t.Run(name, func(t *testing.T) {
			r := aeptest.NewRig(t, 64<<20)
			log := r.RecordWarnings()
			r.Post(c.before...)
			if c.evicted {
				r.Hub.All()[0].Buffers.Delete("job")
			}
			r.Post(c.after...)
			if got := r.Surface.Counters().Reruns; got != c.want {
				t.Errorf("%d events are counted, want %d", got, c.want)
			}
			if got := strings.Count(log.String(), "raise epoch"); got != int(min(c.want, 1)) {
				t.Errorf("%d warnings:\n%s", got, log)
			}
		})
	}
}
