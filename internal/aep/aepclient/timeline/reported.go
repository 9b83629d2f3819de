package timeline

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// reportedTimeline is Timeline for a session that only reports (TIMELINE-7).
func (b *Builder) reportedTimeline() *Timeline {
	w, items := newTreeBuilder(b), ordered(b.items)
	slices.SortStableFunc(items, func(a, b *item) int {
		return cmp.Or(a.time.Compare(b.time), cmp.Compare(nesting[a.typ], nesting[b.typ]))
	})
	runs := map[string]bool{}
	for _, i := range items {
		runs[i.run] = runs[i.run] || strings.HasPrefix(i.typ, "run.")
	}
	for _, i := range items {
		shown := *i
		if !runs[i.run] { // its trace may never have an agent's span
			shown.run = ""
		}
		w.insert(&shown)
	}
	inferStarts(w.root)
	if b.incomplete || len(b.gaps) > 0 {
		gap := &Node{Kind: KindGap, Announced: true, Name: w.missing(0, 0, false)}
		w.root.Children = slices.Insert(w.root.Children, 0, gap)
	}
	return w.finish()
}

// nesting orders events of the same time. Other types have 0.
var nesting = map[string]int{
	"session.started": -2, "run.started": -1,
	"run.finished": 1, "run.failed": 1, "run.cancelled": 1, "session.ended": 2,
}

// inferStarts completes the spans below a node that have no start event, which is
// usual: a log record reports only a call's end.
func inferStarts(parent *Node) {
	for _, n := range parent.Children {
		inferStarts(n)
		if n.begun {
			continue
		}
		n.StartMissing = false
		if n.DurationMillis != nil && !n.End.IsZero() {
			n.Start = n.End.Add(-time.Duration(*n.DurationMillis) * time.Millisecond)
		}
	}
	slices.SortStableFunc(parent.Children, func(a, b *Node) int { return a.Start.Compare(b.Start) })
}

// Usage adds up the events that report a model request's usage.
type Usage struct {
	Requests     int     `json:"requests"`
	InputTokens  int64   `json:"input_tokens"`
	OutputTokens int64   `json:"output_tokens"`
	Cost         float64 `json:"cost,omitempty"`
	Currency     string  `json:"currency,omitempty"` // of the first cost; others are not added
}

// maxAmount keeps sums from overflowing, as in a relay's rows (R1106).
const maxAmount = 1<<53 - 1

// usageOf returns nil for an event of another type.
func usageOf(e render.Event) *Usage {
	if e.Type != aep.TypeUsage {
		return nil
	}
	in, _ := e.Data.Integer("gen_ai.usage.input_tokens")
	out, _ := e.Data.Integer("gen_ai.usage.output_tokens")
	u := &Usage{Requests: 1, InputTokens: min(max(in, 0), maxAmount), OutputTokens: min(max(out, 0), maxAmount)}
	if cost, _ := strconv.ParseFloat(e.Data.Text("cost", "total"), 64); cost > 0 {
		u.Cost, u.Currency = min(cost, maxAmount), keep(e.Data.Text("cost", "currency"))
	}
	return u
}

func (u *Usage) add(more *Usage) {
	u.Requests += more.Requests
	u.InputTokens = min(u.InputTokens+more.InputTokens, maxAmount)
	u.OutputTokens = min(u.OutputTokens+more.OutputTokens, maxAmount)
	if u.Currency = cmp.Or(u.Currency, more.Currency); strings.EqualFold(u.Currency, more.Currency) {
		u.Cost = math.Round((u.Cost+more.Cost)*1e9) / 1e9
	}
}

// text formats the sum: 2 model requests (tokens=300/20 cost=0.01USD).
func (u *Usage) text() string {
	text := units.Count(u.Requests, "model request") + " (tokens=" + strconv.FormatInt(u.InputTokens, 10) + "/" + strconv.FormatInt(u.OutputTokens, 10)
	if u.Cost > 0 {
		text += " cost=" + strconv.FormatFloat(u.Cost, 'f', -1, 64) + u.Currency
	}
	return text + ")"
}
