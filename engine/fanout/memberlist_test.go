package fanout

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestRoundVisitsEachMemberOnce: a round sees those that were listed at its start
// and stay, and no others, whatever comes and goes.
func TestRoundVisitsEachMemberOnce(t *testing.T) {
	seed := rand.Uint64()
	rnd := rand.New(rand.NewPCG(seed, 0))
	var l memberList[int]
	members, values := make([]Member, 50), map[*Member]int{}
	for range 200 {
		due := map[*Member]bool{}
		for m := range values {
			due[m] = true
		}
		for l.beginRound(); ; {
			if m := &members[rnd.IntN(len(members))]; rnd.IntN(3) == 0 {
				l.remove(m)
				delete(values, m)
				delete(due, m)
			} else {
				values[m] = rnd.Int()
				l.put(m, values[m])
			}
			m := l.nextInRound()
			if m == nil {
				break
			}
			if !due[m] || l.get(m) != values[m] {
				t.Fatalf("seed %d: due %v, value %d, want %d", seed, due[m], l.get(m), values[m])
			}
			delete(due, m)
		}
		if n := l.oldest(len(members), func(*Member) {}); len(due) > 0 || n != len(values) || l.len() != n {
			t.Fatalf("seed %d: %d were missed, %d of %d are listed", seed, len(due), n, len(values))
		}
	}
}

// TestCompactMovesOnlyTheLast: FANOUT-2. A large group's tombstones cost one move
// each.
func TestCompactMovesOnlyTheLast(t *testing.T) {
	g := &Group{sealed: &unsentBatch{}}
	for i := range int32(10) {
		g.members = append(g.members, &Member{group: g, place: i})
	}
	was := slices.Clone(g.members)
	for _, i := range []int{0, 3, 8} {
		g.leave(was[i])
	}
	g.compact()
	if want := []*Member{was[9], was[1], was[2], was[7], was[4], was[5], was[6]}; !slices.Equal(g.members, want) || g.holes != 0 {
		t.Errorf("got %v with %d holes, want %v", g.members, g.holes, want)
	}
	for i, m := range g.members {
		if int(m.place) != i {
			t.Errorf("member %d has place %d", i, m.place)
		}
	}
}
