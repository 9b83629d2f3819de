package doctor

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	maxUnusedShown  = 3
	adviceUnused    = "export the logs or traces of a tool or framework that docs/opentelemetry.md lists"
	exportResponses = `sluice_http_responses_total{route="/v1/`
)

// finalRefusals are the statuses after which an exporter drops its batch. It retries a 429 or a 503.
var finalRefusals = []struct {
	status int
	advice string
}{
	{413, "send smaller batches (docs/opentelemetry.md, Through a collector)"},
	{400, "see the relay's log for what is malformed"},
	{401, "give the exporter a valid token"},
	{403, "see the relay's log for what is forbidden"},
	{415, "export protobuf or JSON, uncompressed or with gzip"},
}

// checkExports warns of OpenTelemetry exports that are refused or make no event (R2363).
func (d *doctor) checkExports(ctx context.Context) finding {
	if d.metrics == nil {
		return skip(needsMetrics)
	}
	found := d.checkUnusedExports(ctx)
	refused, advice := refusedExports(d.metrics)
	if len(refused) == 0 {
		return found
	}
	if found.advice != "" {
		advice = append(advice, found.advice)
	}
	seen := fmt.Sprintf("exports refused, which exporters do not retry: %s; %s", strings.Join(refused, ", "), found.seen)
	return warn(seen, strings.Join(advice, "; "))
}

// refusedExports describes the final refusals since the start. It leaves out exports of
// metrics, which the relay would drop anyway.
func refusedExports(m map[string]float64) (refused, advice []string) {
	for _, r := range finalRefusals {
		var count float64
		for _, signal := range []string{"logs", "traces"} {
			count += m[fmt.Sprintf(`%s%s",status="%d",surface="aep"}`, exportResponses, signal, r.status)]
		}
		if count > 0 {
			refused = append(refused, fmt.Sprintf("%.0f with status %d", count, r.status))
			advice = append(advice, r.advice)
		}
	}
	return refused, advice
}

// checkUnusedExports warns of grants whose exports get 200 and make no event.
func (d *doctor) checkUnusedExports(ctx context.Context) finding {
	used := d.metrics["sluice_otlp_mapped_records_total"] + d.metrics["sluice_otlp_duplicate_records_total"]
	unused := d.metrics["sluice_otlp_dropped_records_total"] + d.metrics["sluice_otlp_rejected_records_total"]
	counts := fmt.Sprintf("since the start, records used: %.0f, not used: %.0f", used, unused)
	var tables adminapi.Tables
	_, err := openOperatorAPI(ctx, d.Options, adminapi.PathTables, &tables)
	switch grants := unusedGrants(tables); {
	case grants != "":
		return warn("no record can be used in the exports of "+render.Escape(grants), adviceUnused)
	case used == 0 && unused > 0:
		return warn(counts, "the relay's log says what was seen; "+adviceUnused)
	case err != nil && unused > 0:
		return skip("%s; to check each grant, use a token that may operate", counts)
	}
	return ok("%s", counts)
}

// unusedGrants describes the first rows of the relay's table, or returns "".
func unusedGrants(tables adminapi.Tables) string {
	var parts []string
	for _, t := range tables.Tables {
		if t.ID != adminapi.TableUnusedExports {
			continue
		}
		for _, row := range t.Rows[:min(len(t.Rows), maxUnusedShown)] {
			if len(row.Cells) >= 3 {
				parts = append(parts, fmt.Sprintf("grant %v in fleet %v: %v", row.Cells[:3]...))
			}
		}
		if t.Total > maxUnusedShown {
			parts = append(parts, fmt.Sprintf("and %d more", t.Total-maxUnusedShown))
		}
	}
	return strings.Join(parts, "; ")
}
