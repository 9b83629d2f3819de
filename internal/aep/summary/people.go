package summary

import (
	"cmp"
	"container/heap"
	"math"
	"sort"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	// MaxPeople bounds the people whom a fleet tracks separately. The sessions of any further
	// people are grouped with the sessions that name no person.
	MaxPeople = 10_000
	// ModestBytes is a threshold for choosing whose session summaries to evict. Above it, the
	// person whose summaries take the most memory goes first; below it, size is ignored. When many
	// people have a few sessions each, the largest user is not misbehaving, but has probably just
	// been asked a question by an agent, and a summary keeps up to 64 KiB of a question.
	ModestBytes = 128 << 10
	// personBytes includes a person's share of the map and the heap.
	personBytes = int64(unsafe.Sizeof(person{})) + 56
)

// person has the summaries with one value of the attribute person, or with none.
// Guarded by the table's mu.
type person struct {
	name string
	lists
	bytes int64 // of the summaries
	index int   // in the table's people
}

// people is a heap. Its first person is the one who loses a summary next (R1861).
type people []*person

func (ps people) Len() int { return len(ps) }

func (ps people) Less(i, j int) bool {
	a, b := ps[i], ps[j]
	if order := cmp.Compare(max(a.bytes, ModestBytes), max(b.bytes, ModestBytes)); order != 0 {
		return order > 0
	}
	m, mRank := a.oldest()
	n, nRank := b.oldest()
	if mRank != nRank || m == nil {
		return mRank < nRank
	}
	return m.written.Compare(n.written) < 0
}

func (ps people) Swap(i, j int) {
	ps[i], ps[j] = ps[j], ps[i]
	ps[i].index, ps[j].index = i, j
}

func (ps *people) Push(p any) {
	p.(*person).index = len(*ps)
	*ps = append(*ps, p.(*person))
}

func (ps *people) Pop() any {
	last := len(*ps) - 1
	p := (*ps)[last]
	(*ps)[last] = nil
	*ps = (*ps)[:last]
	return p
}

// oldest returns the summary that goes next, or nil if there is none.
func (ps people) oldest() *summary {
	if len(ps) == 0 {
		return nil
	}
	m, _ := ps[0].oldest()
	return m
}

// assignLocked charges the summary m to the person whom its events name, and creates a record for
// that person if needed. It returns by how many bytes the table's records of people have grown. m
// must not be in any person's lists of summaries; the caller then adds it to one, and calls
// resizeLocked.
func (t *Table) assignLocked(m *summary) (growth int64) {
	if m.holder != nil && m.holder.name == m.person {
		return 0
	}
	if m.holder != nil {
		growth = -t.unassignLocked(m)
	}
	name := m.person
	if len(t.people) >= MaxPeople && t.byPerson[name] == nil {
		name = ""
	}
	p := t.byPerson[name]
	if p == nil {
		p = &person{name: name}
		t.byPerson[name] = p
		heap.Push(&t.people, p)
		growth += personBytes
	}
	m.holder = p
	p.bytes += int64(m.size)
	return growth
}

// unassignLocked takes m, which is in no list, from its person, and returns the bytes freed.
func (t *Table) unassignLocked(m *summary) (freed int64) {
	p := m.holder
	m.holder = nil
	p.bytes -= int64(m.size)
	if p.bytes > 0 {
		t.rankLocked(p)
		return 0
	}
	heap.Remove(&t.people, p.index)
	delete(t.byPerson, p.name)
	return personBytes
}

// rankLocked restores a person's place in the eviction heap. Call it after each change to that
// person's bytes or lists, and before any other person changes.
func (t *Table) rankLocked(p *person) {
	if len(t.people) > 1 {
		heap.Fix(&t.people, p.index)
	}
}

// PersonOf returns a session's person if the filter matches all its events, or else "".
func (t *Table) PersonOf(name string, filter *aep.Filter) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m != nil && filter.MatchCommon(name, m.common) {
		return m.person
	}
	return ""
}

// Holding is how much somebody has, and how much of that cannot be taken away.
type Holding struct{ Amount, Fixed int64 }

// Above returns how much h loses if it is reduced to a level. It never loses its Fixed part.
func (h Holding) Above(level int64) int64 { return max(h.Amount-max(level, h.Fixed), 0) }

// Holdings has the holdings of fleets, or of a fleet's people, by name.
type Holdings map[string]Holding

// PersonIn returns the name under which a stored summary counts among a fleet's people.
func (hs Holdings) PersonIn(it history.Item) string {
	s, err := decode(it.Name, it.Data)
	if _, known := hs[s.person]; err != nil || (!known && len(hs) >= MaxPeople) {
		return ""
	}
	return s.person
}

// Add adds to a holding.
func (hs Holdings) Add(name string, more Holding) {
	h := hs[name]
	hs[name] = Holding{h.Amount + more.Amount, h.Fixed + more.Fixed}
}

// Sum returns all holdings together.
func (hs Holdings) Sum() (sum Holding) {
	for _, h := range hs {
		sum.Amount += h.Amount
		sum.Fixed += h.Fixed
	}
	return sum
}

// Level returns the highest cap on each fleet's or person's amount such that cutting all larger
// amounts down to it frees at least excess in total. No amount is cut below its Fixed part. It
// returns 0 if that much cannot be freed.
func (hs Holdings) Level(excess int64) int64 {
	if excess <= 0 {
		return math.MaxInt64
	}
	list := make([]Holding, 0, len(hs))
	for _, h := range hs {
		list = append(list, h)
	}
	return int64(sort.Search(int(min(hs.Sum().Amount, math.MaxInt)), func(level int) bool {
		var lost int64
		for _, h := range list {
			lost += h.Above(int64(level) + 1)
		}
		return lost < excess
	}))
}
