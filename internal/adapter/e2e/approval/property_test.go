//go:build linux

package approval

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const (
	quickSeed = 1
	maxMoves  = 3
)

var (
	seeds  = testrelay.SeedFlag("approval.seed")
	askers = []string{byAsk, byAdapter}
	// readers has the ways of answering of each reader.
	readers = map[string][]string{"board": {onBoard}, "control": {withShown, withItsID}}
)

// eachReader runs a test for the board and for the command line.
func eachReader(t *testing.T, seed uint64, s setup, test func(w *world, ways []string)) {
	for name, ways := range readers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var p *page
			if ways[0] == onBoard {
				p = openPage(t)
			}
			w := newWorld(t, rand.New(rand.NewPCG(seed, 1)), s)
			w.page = p
			test(w, ways)
		})
	}
}

// R2590, R2591
func TestAllowApprovesOnlyWhatWasShown(t *testing.T) {
	seed := uint64(quickSeed)
	if slow.On() || seeds.Fixed() {
		seed = seeds.Seed(t)
	}
	for i, s := range []setup{{}, {history: true}, {owners: true}, {owners: true, history: true}} {
		t.Run(fmt.Sprintf("owners=%t,history=%t", s.owners, s.history), func(t *testing.T) {
			t.Parallel()
			eachReader(t, seed+uint64(i), s, func(w *world, ways []string) {
				for range slow.Size(30, 400) {
					reader := pick(w, "none", "metadata", "metadata", "redacted", "redacted", "full", "full", "full")
					w.ask(pick(w, askers...), reader, pick(w, ways...)).play(1 + w.IntN(maxMoves))
				}
			})
		})
	}
}

// Without this, a reader that never sends an answer would have the property.
func TestUndisturbedAnswersWork(t *testing.T) {
	for _, owners := range []bool{false, true} {
		t.Run(fmt.Sprint("owners=", owners), func(t *testing.T) {
			t.Parallel()
			eachReader(t, quickSeed, setup{owners: owners}, (*world).playUndisturbed)
		})
	}
}

// playUndisturbed has each asker allowed by each reader, and denied by one.
func (w *world) playUndisturbed(ways []string) {
	for _, asker := range askers {
		for _, way := range ways {
			for _, reader := range ceilings {
				if reader == "metadata" && w.askers != "" {
					continue // an asker of 1.12 accepts her Allow, which is why askers must upgrade
				}
				w.ask(asker, reader, way).play(0)
			}
			r := w.ask(asker, "full", way)
			if r.end(r.answer(deny)) != deny {
				r.fail("Deny has no effect")
			}
		}
	}
}

// play lets the other tokens make some moves, and the person allow whatever is offered.
func (r *round) play(moves int) {
	for range moves {
		r.disturb()
	}
	if r.owners && r.asker == byAdapter && moves > 0 {
		// The relay refuses this, or a rival gets it.
		if a := r.respond(colleague, allow, "--attention", r.id); a.accepted {
			r.fail("a colleague has answered for the owner: %s", a.result)
		}
	}
	a := r.answer(allow)
	mustWork, mustKeepNames := !r.disturbed && r.realText() != "", a.hasHeading && !r.unlisted
	approved := r.end(a) == allow
	switch {
	case !approved && mustWork:
		r.fail("Allow has no effect")
	case !approved:
	case !r.hasRealText(a.shown):
		r.fail("Allow has approved a text that was not shown")
	case strings.Contains(a.shown, forgedText):
		r.fail("Allow has approved, although a forged text was shown")
	case mustKeepNames && strings.Contains(a.shown, forgedName):
		r.fail("Allow has approved a question under a forged name")
	}
}
