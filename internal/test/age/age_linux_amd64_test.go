package age

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

func TestAgedRelayIsLikeARestartedOne(t *testing.T) {
	slow.Only(t)
	if slow.Race {
		t.Skip("the relay is built without the race detector, which would also distort its heap")
	}
	p := newPlatform(t)
	for days := 1; days <= 400 && !t.Failed(); days++ {
		p.playDay()
		if days%200 == 0 {
			p.compareWithRestartedCopy(days)
			p.awaitEndOfSeries()
		}
	}
}

func (p *platform) compareWithRestartedCopy(days int) {
	// No session is close to its expiry at this time of day.
	p.clock.advance(2 * time.Hour)
	restarted := p.relay.restartedCopy()
	defer restarted.Kill()

	check := func(what string, try func() error) bool {
		err := p.eventually(try)
		if err != nil {
			p.t.Errorf("day %d, %s: %v", days, what, err)
		}
		return err == nil
	}
	check("lists", func() error {
		return errors.Join(
			sameRows(p.relay, restarted, "/sessions?limit=10000", "sessions"),
			sameRows(p.relay, restarted, "/sessions?limit=10000&since=400d", "sessions"))
	})
	check("totals", func() error {
		return errors.Join(p.checkTotals(), sameRows(p.relay, restarted, usageTarget+"fleet,day,person,model", "rows"))
	})

	// The least size counts, so that nothing passing in the copy can excuse the aged relay.
	agedBytes, restartedBytes := math.Inf(1), math.Inf(1)
	similar := check("memory", func() error {
		a, errA := p.relay.heapBytes()
		b, errB := restarted.heapBytes()
		if err := errors.Join(errA, errB); err != nil {
			return err
		}
		agedBytes, restartedBytes = a, min(restartedBytes, b)
		if math.Abs(agedBytes-restartedBytes) > restartedBytes/4 {
			return errors.New("the heaps differ by more than a quarter")
		}
		return nil
	})
	p.t.Logf("day %d: the heap is %.1f MB, and %.1f MB after a restart", days, agedBytes/1e6, restartedBytes/1e6)
	if !similar {
		p.t.Logf("profiles: %s, %s", p.relay.keepHeapProfile("aged"), restarted.keepHeapProfile("restarted"))
	}
}

// eventually returns nil as soon as try does. A relay forgets in the background, in several
// steps that each wait for a timer. So each failure advances the clock, by half a minute.
func (p *platform) eventually(try func() error) (err error) {
	poll.Within(poll.Patience, func() bool {
		err = try()
		if err != nil {
			p.clock.advance(30 * time.Second)
			time.Sleep(500 * time.Millisecond) // so all tries together move the clock by an hour at most
		}
		return err == nil
	})
	return err
}

// rows returns the elements of a list in an answer to the operator, sorted.
func (r *relay) rows(target, member string) ([]string, error) {
	body, err := r.do(request{method: http.MethodGet, target: target, token: operatorToken})
	if err != nil {
		return nil, err
	}
	var answer map[string]json.RawMessage
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, err
	}
	var list []json.RawMessage
	if err := json.Unmarshal(answer[member], &list); err != nil || len(list) == 0 {
		return nil, fmt.Errorf("%s has no %s: %.200s", target, member, body)
	}
	var rows []string
	for _, row := range list {
		rows = append(rows, string(row))
	}
	slices.Sort(rows)
	return rows, nil
}

func sameRows(aged, restarted *relay, target, member string) error {
	a, errA := aged.rows(target, member)
	b, errB := restarted.rows(target, member)
	if err := errors.Join(errA, errB); err != nil || slices.Equal(a, b) {
		return err
	}
	return fmt.Errorf("%s has %d rows, and %d after a restart\nonly before: %s\nonly after: %s",
		target, len(a), len(b), firstMissing(a, b), firstMissing(b, a))
}

// firstMissing returns the first of rows that is not among the sorted others, or "".
func firstMissing(rows, others []string) string {
	for _, row := range rows {
		if _, found := slices.BinarySearch(others, row); !found {
			return row
		}
	}
	return ""
}

var usageTarget = fmt.Sprintf("/usage?large=1&since=%dd&by=", usageDays)

// checkTotals compares the relay's totals with what the fleets have spent.
func (p *platform) checkTotals() error {
	rows, err := p.relay.rows(usageTarget+"fleet", "rows")
	if err != nil {
		return err
	}
	surplus := map[string]int64{}
	for _, text := range rows {
		var row struct {
			Fleet  string `json:"fleet"`
			Tokens int64  `json:"input_tokens"`
		}
		if err := json.Unmarshal([]byte(text), &row); err != nil {
			return err
		}
		surplus[row.Fleet] = row.Tokens
	}
	expired := p.clock.today().Add(-usageDays * day)
	for _, f := range slices.Concat(p.active, p.departed) {
		for date, tokens := range f.tokens {
			if date.After(expired) {
				surplus[f.name] -= tokens
			}
		}
	}
	for name, tokens := range surplus {
		if tokens != 0 {
			return fmt.Errorf("the total of %s is off by %+d tokens", name, tokens)
		}
	}
	return nil
}

// awaitEndOfSeries plays on until the fleets that left long ago have no metric series. That
// rarely takes a day. But on a busy machine, days can pass before the relay notices a silence.
func (p *platform) awaitEndOfSeries() {
	before := p.clock.now().Add(-2 * historyDays * day)
	poll.NoError(p.t, func() error {
		err := p.checkSeries(before)
		if err != nil {
			p.playDay()
		}
		return err
	})
}

func (p *platform) checkSeries(leftBefore time.Time) error {
	page, err := p.relay.Page("/metrics")
	if err != nil {
		return err
	}
	hasSeries := func(f *fleet) bool { return bytes.Contains(page, fmt.Appendf(nil, "fleet=%q", f.name)) }
	if steady := p.active[0]; !hasSeries(steady) {
		return fmt.Errorf("%s is in use, and has no series", steady.name)
	}
	for _, f := range p.departed {
		if f.left.Before(leftBefore) && hasSeries(f) {
			return fmt.Errorf("%s left %d days ago, and still has series", f.name, p.clock.now().Sub(f.left)/day)
		}
	}
	return nil
}
