package summary

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// storyEvents numbers the steps of a story. A step is "EPOCH TYPE [RUN [NAME]]", where NAME is
// both the subject and the tool.
func storyEvents(t *testing.T, session string, steps []string) (events []*aep.Event) {
	for seq, step := range steps {
		words := append(strings.Fields(step), "", "")
		name := cmp.Or(words[3], "other")
		members := fmt.Sprintf(`,"epoch":%s,"subject":%q,"data":{"tool":{"name":%[2]q}}`, words[0], name)
		if words[2] != "" {
			members += fmt.Sprintf(`,"run":%q`, words[2])
		}
		text := inSession(session, eventText(seq, words[1], members))
		// A program may come back on another host.
		text = strings.Replace(text, `"source":"x"`, fmt.Sprintf(`"source":"host-%s"`, words[0]), 1)
		events = append(events, scanned(t, text))
	}
	return events
}

// inForce returns what a row says about the session's work.
func inForce(c content) string {
	words := []string{c.state, c.run, c.tool, outcomes[c.lastRun.outcome]}
	if c.paused {
		words = append(words, "paused")
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// contentAfter adds events to a summary, which it saves and loads after each.
func contentAfter(t *testing.T, events []*aep.Event) content {
	m := newSummary(events[0].Session())
	for _, ev := range events {
		m.add(ev, Place{}, false)
		m.emitter = new(emitter)
		loaded, err := decode(m.name, m.encode())
		if err != nil {
			t.Fatal(err)
		}
		m = loaded.summary
	}
	return m.content()
}

// Covers R4960.
func TestARestartLeavesOutEarlierWork(t *testing.T) {
	f := func(name, want string, later ...string) {
		t.Helper()
		killed := []string{"1 session.started", "1 run.started old", "1 tool.requested old Bash", "1 progress.status old paused"}
		events := storyEvents(t, "s", append(killed, later...))
		if got := inForce(contentAfter(t, events)); got != want {
			t.Errorf("%s: the summary says %q, want %q", name, got, want)
		}
		if got := inForce(descriptionOf(events, "").content); got != want {
			t.Errorf("%s: the buffer says %q, want %q", name, got, want)
		}
	}
	const start = "2 session.started"
	f("a restart", "idle", start)
	f("a start in the same epoch", "active old Bash paused", "1 session.started")
	f("an epoch without a start", "active old Bash paused", "2 progress.status")
	f("the next run", "active new", start, "2 run.started new")
	f("the next run fails", "idle failed", start, "2 run.started new", "2 run.failed new")
	f("a new pause", "idle paused", start, "2 progress.status new paused")
	f("a run of the same name", "active old", start, "2 run.started old", "2 progress.status old")
	f("a new call", "active new Read", start, "2 run.started new", "2 tool.requested new Read")
	f("a call of the same tool ends", "active new", start, "2 run.started new", "2 tool.requested new Bash", "2 tool.completed new Bash")
	f("a lone call ends", "active new", start, "2 run.started new", "2 tool.requested new Read", "2 tool.completed new")
	f("a hand-over", "active old Bash", start, "2 progress.status old")
	f("a hand-over ends the call", "active old", start, "2 tool.completed old Bash")
	f("a hand-over ends the run", "idle finished", start, "2 run.finished old")
	f("a restart after a hand-over", "idle", start, "2 progress.status old", "3 session.started")
	f("a refused Stop", "idle", start, "2 control.rejected old")
	f("late usage", "idle", start, "2 "+aep.TypeUsage+" old")
	f("a question stays", "waiting", "1 attention.requested old", start)

	busy := []string{start, "2 progress.status old", "2 run.started new", "2 run.failed new"}
	for i := range 3 * maxReruns {
		busy = append(busy, fmt.Sprint("2 progress.status other-", i))
	}
	f("a hand-over among many runs", "active old Bash", busy...)
	f("a restart among many runs", "idle failed", slices.Delete(busy, 1, 2)...)
}

// Covers R4960.
func TestARestartOutlastsAnyOrderOfArrival(t *testing.T) {
	kinds := []string{
		"session.started", "session.started", "session.ended", "run.started a", "run.started a", "run.finished a",
		"progress.status a", "progress.status a", "progress.status b paused", "progress.status b resumed",
	}
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		var steps []string
		for i := range 1 + random.IntN(12) {
			steps = append(steps, fmt.Sprint(i/3, " ", kinds[random.IntN(len(kinds))]))
		}
		events := storyEvents(t, "s", steps)
		arrivals := slices.Concat(events, events[random.IntN(len(events)):])
		random.Shuffle(len(arrivals), func(i, j int) { arrivals[i], arrivals[j] = arrivals[j], arrivals[i] })
		got, want := inForce(contentAfter(t, arrivals)), inForce(descriptionOf(events, "").content)
		if got != want {
			t.Fatalf("seed %d: %q, want %q, after %q", seed, got, want, steps)
		}
	}
}
