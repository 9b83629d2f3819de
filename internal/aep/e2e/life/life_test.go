package life

import (
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/released"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var (
	seedCount  = flag.Int("life.seeds", 6, "run the seeds from 1 to this one")
	onlySeed   = flag.Int("life.seed", 0, "run only this seed")
	givenSteps = flag.String("life.steps", "", "run only these steps, with the settings of -life.seed")
	shrinks    = flag.Bool("life.shrink", false, "look for fewer steps that break the same promise")
)

// current is the program of this version.
var current string

func TestMain(m *testing.M) { os.Exit(testrelay.MainWithProgram(m, &current)) }

// knownSequences have each broken a promise. They run with the settings of seed 0.
var knownSequences = map[string]string{
	"a history with a question fills up":    "publish:red ask:blue fill:blue restart fill:red",
	"a question's summary is evicted twice": "ask:blue pause flood:blue flood:blue answer",
	"a large question's event is gone":      "asklarge:blue pause fill:blue answer",
	"a key is used again without its owner": "owners expire:blue:466 age ask:blue:820",
}

func TestLivesOnAFile(t *testing.T) {
	t.Parallel()
	liveAll(t, form{})
}

func TestLivesInACluster(t *testing.T) {
	t.Parallel()
	natstest.Program(t)
	liveAll(t, form{isCluster: true})
}

func TestLivesWithAnOldReleaseOnAFile(t *testing.T) {
	t.Parallel()
	liveAll(t, form{previous: released.Program(t, released.Previous)})
}

func TestLivesWithAnOldReleaseInACluster(t *testing.T) {
	t.Parallel()
	natstest.Program(t)
	liveAll(t, form{isCluster: true, previous: released.Program(t, released.Previous)})
}

// liveAll runs the lives that the flags select. It does not use t.Parallel, whose limit suits
// tests that work, while lives mostly wait.
func liveAll(t *testing.T, f form) {
	var running sync.WaitGroup
	defer running.Wait()
	for name, p := range plans(t, f) {
		running.Go(func() {
			livesAtOnce <- struct{}{}
			defer func() { <-livesAtOnce }()
			if broken, done := p.run(t, name); broken != "" && *shrinks {
				done.shrink(t, broken)
			}
		})
	}
}

// plans returns the lives to run, by name. Those of even seeds meet the previous release.
func plans(t *testing.T, f form) map[string]plan {
	drawn := func(seed int) plan { return plan{f, t.Name(), seed, drawSteps(f, seed)} }
	switch {
	case *givenSteps != "":
		return map[string]plan{"given": {f, t.Name(), *onlySeed, parseSteps(t, *givenSteps)}}
	case *onlySeed != 0:
		return map[string]plan{fmt.Sprint("seed ", *onlySeed): drawn(*onlySeed)}
	}
	all := map[string]plan{}
	for seed := 1; seed <= *seedCount; seed++ {
		if (seed%2 == 0) == (f.previous != "") {
			all[fmt.Sprint("seed ", seed)] = drawn(seed)
		}
	}
	if f.previous == "" {
		for name, steps := range knownSequences {
			if p := (plan{f, t.Name(), 0, parseSteps(t, steps)}); slow.On() || !p.takesMinutes() {
				all[name] = p
			}
		}
	}
	return all
}
