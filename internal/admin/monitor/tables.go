package monitor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// Tables implements admin.TableSource.
func (m *Monitor) Tables() ([]report.Table, error) {
	if !m.Relay.Listening() {
		return nil, errStarting
	}
	tables := []report.Table{{Head: consumerTable, Fill: m.fillConsumers, PerFleet: true}}
	ended, refused := m.tallies()
	tables = append(tables, m.reasonTable("disconnects", "Disconnects", ended), m.reasonTable("refusals", "Refusals", refused))
	for _, source := range m.Sources {
		tables = append(tables, source.Tables...)
	}
	return tables, nil
}

// tallies returns all that count why peers have ended, and all that count refusals.
func (m *Monitor) tallies() (ended, refused []*serve.Tally) {
	refused = append(refused, &m.OverCap)
	for _, w := range m.Workers {
		ended = append(ended, w.Disconnects())
		refused = append(refused, w.Refusals())
	}
	for _, source := range m.Sources {
		if source.Refusals != nil {
			refused = append(refused, source.Refusals)
		}
	}
	return ended, refused
}

func (m *Monitor) reasonTable(id, title string, tallies []*serve.Tally) report.Table {
	head := adminapi.Table{
		ID: id, Title: title, Note: "Counted since the relay started.",
		Columns: []adminapi.Column{
			{ID: "reason", Label: "Reason", Unit: adminapi.Text},
			{ID: "count", Label: "Count", Unit: adminapi.Count},
			{ID: "last", Label: "Last", Unit: adminapi.Time},
			{ID: "examples", Label: "Last examples", Unit: adminapi.Text},
		},
	}
	return report.Table{Head: head, Fill: func(_ context.Context, t *adminapi.Table, _ string) error {
		m.redactErased(time.Now())
		fillReasons(t, tallies)
		return nil
	}}
}

func fillReasons(t *adminapi.Table, tallies []*serve.Tally) {
	var parts []serve.Reason
	for _, tally := range tallies {
		parts = append(parts, tally.Reasons()...)
	}
	reasons := mergeReasons(parts)
	t.Total = len(reasons)
	for _, reason := range reasons[:min(len(reasons), report.ListRows)] {
		var lines []string
		for i := range reason.Examples {
			lines = append(lines, exampleText(&reason.Examples[i]))
		}
		t.Rows = append(t.Rows, adminapi.Row{Key: reason.Name, Cells: []any{
			reason.Name, reason.Count, report.TimeCell(reason.Examples[0].At), report.JoinKnown("\n", slices.Compact(lines)...),
		}})
	}
}

// mergeReasons adds up equal reasons. Reasons and examples come latest first.
func mergeReasons(parts []serve.Reason) (merged []*serve.Reason) {
	byName := map[string]*serve.Reason{}
	for _, part := range parts {
		sum := byName[part.Name]
		if sum == nil {
			sum = &serve.Reason{Name: part.Name}
			byName[part.Name], merged = sum, append(merged, sum)
		}
		sum.Count += part.Count
		sum.Examples = append(sum.Examples, part.Examples...)
		slices.SortFunc(sum.Examples, func(a, b serve.Example) int { return b.At.Compare(a.At) })
		sum.Examples = sum.Examples[:min(len(sum.Examples), serve.TallyExamples)]
	}
	slices.SortFunc(merged, func(a, b *serve.Reason) int {
		return cmp.Or(b.Examples[0].At.Compare(a.Examples[0].At), cmp.Compare(a.Name, b.Name))
	})
	return merged
}

func exampleText(e *serve.Example) string {
	var client, unsent string
	if e.Client.IsValid() {
		client = e.Client.String()
	}
	if e.QueuedBytes > 0 {
		unsent = fmt.Sprintf("%d bytes unsent", e.QueuedBytes)
	}
	return report.JoinKnown(": ", report.JoinKnown(", ", client, e.Surface, report.TextCell(e.Name), report.GrantCell(e.Identity), unsent), report.TextCell(e.Detail))
}
