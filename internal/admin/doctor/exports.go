package doctor

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	maxUnusedShown = 3
	adviceUnused   = "export the logs or traces of a tool or framework that docs/opentelemetry.md lists"
)

// checkExports warns of grants whose OpenTelemetry exports get 200 and make no event (R2363).
func (d *doctor) checkExports(ctx context.Context) finding {
	if d.metrics == nil {
		return skip(needsMetrics)
	}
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
