package statefaults

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// checkRows checks STATEFAULTS-1, STATEFAULTS-2 and STATEFAULTS-5 on every node.
func (w *world) checkRows() {
	w.t.Helper()
	for _, n := range w.nodes {
		n.catchUp()
		for _, fleet := range fleets {
			if err := w.compare(fleet, n.listed(fleet), true); err != nil {
				w.t.Fatalf("the list of %s: %v", n.Addr, err)
			}
			if !w.hasLost && !w.lacksErased {
				w.checkTotals(n, fleet)
			}
			if w.crowded {
				continue
			}
			poll.NoError(w.t, func() error { // a snapshot may be one tick old (R1121)
				if err := w.compare(fleet, n.watched(fleet), false); err != nil {
					return fmt.Errorf("a watch of %s: %w", n.Addr, err)
				}
				return nil
			})
		}
	}
}

func (w *world) compare(fleet string, rows []row, withEvents bool) error {
	var errs []error
	seen := map[*agent]bool{}
	for _, got := range rows {
		a := w.find(fleet, got.Session)
		if a == nil || seen[a] {
			errs = append(errs, fmt.Errorf("%s has a row too many: %+v", fleet, got))
			continue
		}
		seen[a] = true
		errs = append(errs, w.compareRow(a, got, withEvents))
	}
	for _, a := range w.agents {
		if a.fleet == fleet && !seen[a] && !a.mayBeMissing {
			errs = append(errs, fmt.Errorf("%s has no row", a))
		}
	}
	return errors.Join(errs...)
}

func (w *world) compareRow(a *agent, got row, withEvents bool) error {
	if got.Incomplete {
		// Spans have no positions that would show a later session to be whole.
		if a.exposed || a.reports() && w.hasLost {
			return nil
		}
		return fmt.Errorf("%s is incomplete without a loss: %+v", a, got)
	}
	want := modelRow(a)
	if !withEvents {
		want.Events = 0
	}
	if a.reordered { // a late request opens no call (R1104)
		want.Tool = got.Tool
	}
	if want.Open == 0 && len(got.Questions) == 0 {
		want.Questions = got.Questions // nil or empty
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("%s:\n got %+v\nwant %+v", a, got, want)
	}
	return nil
}

// replays returns what from=all gives each fleet.
func (w *world) replays(n *node) map[string]replay {
	all := map[string]replay{}
	for _, fleet := range fleets {
		all[fleet] = n.replay(fleet, "&from=all", "")
	}
	return all
}

// checkReplays checks STATEFAULTS-4. before is from a node that ran earlier.
func (w *world) checkReplays(n *node, before map[string]replay) {
	w.t.Helper()
	after := w.replays(n)
	for _, a := range w.deleted {
		if got := after[a.fleet].events[a.session]; len(got) > 0 && w.find(a.fleet, a.session) == nil {
			w.t.Fatalf("%s replays the deleted %s: %q", n.Addr, a, texts(got))
		}
	}
	for _, a := range w.agents {
		if a.reports() && w.hasLost { // only some nodes may know the ids of its retries (R1229)
			continue
		}
		old := before[a.fleet].events[a.session]
		got, want := texts(after[a.fleet].events[a.session]), texts(old)
		if w.mayBeTrimmed(a.bornAt) { // from=all has no marker for that (R171)
			want = want[max(len(want)-len(got), 0):]
		}
		if !slices.Equal(got, want) {
			w.t.Fatalf("from=all of %s on %s:\n got %q\nwant %q", a, n.Addr, got, want)
		}
		if len(old) == 0 {
			continue
		}
		resumed := n.replay(a.fleet, "", old[0].ID)
		got, want = texts(resumed.events[a.session]), texts(old[1:])
		excused := resumed.gap && w.mayBeTrimmed(a.bornAt)
		if !slices.Equal(got, want) && !excused {
			w.t.Fatalf("%s after %s on %s, with a gap: %t\n got %q\nwant %q", a, old[0].ID, n.Addr, resumed.gap, got, want)
		}
	}
}

func texts(blocks []relaytest.Block) (list []string) {
	for _, b := range blocks {
		list = append(list, b.Data)
	}
	return list
}
