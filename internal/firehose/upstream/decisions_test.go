package upstream

import (
	"errors"
	"testing"

	"github.com/sluice-relay/sluice/internal/firehose/state"
)

func (s *memory) Decide(d state.Decision) error {
	return s.write(func() {
		d.ID = int64(len(s.decided) + 1)
		s.decided = append(s.decided, d)
		if d.DID != "" {
			repo := s.repos[d.DID]
			d.Apply(&repo)
			s.repos[d.DID] = repo
		}
	})
}

func (s *memory) Decisions(after int64) ([]state.Decision, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.decided[after:], nil
}

// F70: what an operator asks of one relay holds on another with the same store.
func TestDecisionsReachTheOtherRelay(t *testing.T) {
	o, store := newOrigin(t, nil), newMemory(t)
	asked, other := newRig(t, store, nil, nil), newRig(t, store, nil, nil)
	decided := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		asked.tick()
		other.tick()
	}
	err := asked.Connect(o.url())
	o.next()
	decided(err)
	if got := other.of(o.name); got.Status != state.Active {
		t.Fatalf("after connect: %+v", got)
	}
	p := o.next()
	p.send(commit(t, 1, did('a'), 1), account(t, 2, did('b'), false, "deactivated"))
	other.at(o.name, 2)
	other.tick()
	other.tick()

	decided(errors.Join(asked.Takedown(did('a')), asked.Restore(did('b'))))
	p.send(commit(t, 3, did('a'), 2), commit(t, 4, did('b'), 1))
	other.want("F70", "commit 1", "account 2 false deactivated", "account 1 false takendown", "account 1 true", "commit 4")
	asked.want("its own decisions once", "account 1 false takendown", "account 1 true")

	decided(asked.Ban(o.name))
	p.dropped("F70")
}
