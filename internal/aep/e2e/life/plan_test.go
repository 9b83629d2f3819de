package life

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// form says what a life runs on.
type form struct {
	isCluster bool   // two nodes over one NATS server, instead of one relay with a file
	previous  string // the previous release's program, if that may visit
}

// plan is all that decides a life, apart from timing.
type plan struct {
	form
	test  string // the top-level test that has this form
	seed  int    // of the first settings; 0 for the plainest
	steps []step
}

// step is written as operation:fleet:salt, or as a beginning of that. Its choices come from
// its own salt, so that they stay when other steps are taken out.
type step struct {
	operation, fleet string
	salt             uint64
}

func (s step) String() string { return fmt.Sprintf("%s:%s:%d", s.operation, s.fleet, s.salt) }

func parseSteps(t *testing.T, text string) (steps []step) {
	for word := range strings.FieldsSeq(text) {
		parts := []string{"", fleets[0], "0"}
		copy(parts, strings.Split(word, ":"))
		salt, err := strconv.ParseUint(parts[2], 10, 64)
		if _, isKnown := operations[parts[0]]; !isKnown || !slices.Contains(fleets, parts[1]) || err != nil {
			t.Fatalf("%q is no step: want an operation, one of the fleets %v and a number, with colons", word, fleets)
		}
		steps = append(steps, step{parts[0], parts[1], salt})
	}
	return steps
}

// drawSteps returns the steps of a seed. Only the slow tests get long lives, and each long wait once at most.
func drawSteps(f form, seed int) []step {
	random := rand.New(rand.NewPCG(uint64(seed), 1))
	var urn []string
	for _, name := range slices.Sorted(maps.Keys(operations)) {
		o := operations[name]
		isLeftOut := random.IntN(3) == 0
		if name == "visit" {
			isLeftOut = f.previous == ""
		}
		if !isLeftOut && (slow.On() || !o.takesMinutes) {
			urn = append(urn, slices.Repeat([]string{name}, o.weight)...)
		}
	}
	steps := make([]step, slow.Size(12, 30))
	for i := range steps {
		steps[i] = step{oneOf(random, urn...), oneOf(random, fleets...), random.Uint64N(1000)}
		if name := steps[i].operation; operations[name].takesMinutes {
			urn = slices.DeleteFunc(urn, func(other string) bool { return other == name })
		}
	}
	return steps
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (p plan) takesMinutes() bool {
	return slices.ContainsFunc(p.steps, func(s step) bool { return operations[s.operation].takesMinutes })
}

// command returns the command that repeats the plan.
func (p plan) command() string {
	steps := strings.Trim(fmt.Sprint(p.steps), "[]")
	return fmt.Sprintf(`make test-lives RUN=%s LIVES='-life.seed %d -life.steps "%s"'`, p.test, p.seed, steps)
}

// run lives the plan in a subtest. It returns the promise that broke, if any, and the plan as far
// as it got.
func (p plan) run(t *testing.T, name string) (broken string, done plan) {
	done = p
	t.Run(name, func(t *testing.T) {
		newcomer.Lock()
		workers <- struct{}{}
		newcomer.Unlock()
		t.Cleanup(func() { <-workers })
		l := newLife(t, p)
		defer func() {
			broken = l.broken
			done.steps = p.steps[:l.stepsBegun]
			if t.Failed() {
				t.Logf("%s\nTo repeat this life, run the following. Add -life.shrink to LIVES to look for fewer steps.\n%s", l.recentLogs(), done.command())
			}
		}()
		l.live()
	})
	return broken, done
}

// shrink takes ever shorter runs of steps out of a plan, as long as the same promise breaks.
func (p plan) shrink(t *testing.T, promise string) {
	for size := len(p.steps) / 2; size > 0; size /= 2 {
		for from := len(p.steps) - size; from >= 0; from -= size {
			shorter := p
			shorter.steps = slices.Delete(slices.Clone(p.steps), from, from+size)
			if broken, done := shorter.run(t, "shorter"); broken == promise {
				p = done
				from = min(from, len(p.steps))
			}
		}
	}
	t.Errorf("the shortest life that breaks %q:\n%s", promise, p.command())
}
