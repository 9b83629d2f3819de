package doctor

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/units"
)

const keptMetric = "sluice_kept_questions"

// crowdedQuestions is the share of their budget at which the records of kept questions get a warning.
const crowdedQuestions = 0.8

// checkQuestions warns before the relay refuses new kept questions, and after it has (R5053).
func (d *doctor) checkQuestions(context.Context) finding {
	budget, isKeeping := d.metrics["sluice_kept_limit_bytes"]
	switch {
	case d.metrics == nil:
		return skip(needsMetrics)
	case !isKeeping:
		return ok("this relay keeps no questions; that needs a history and Sluice 1.13")
	}
	used := d.metrics["sluice_kept_bytes"]
	seen := fmt.Sprintf("open: %.0f, answered and not taken: %.0f; the records use %.0f%% of %s",
		d.metrics[keptMetric+`{state="open"}`], d.metrics[keptMetric+`{state="answered"}`],
		100*used/budget, units.FormatSize(int64(budget)))
	if refused := d.metrics["sluice_kept_refused_total"]; refused > 0 {
		return warn(fmt.Sprintf("%s; since the start, new keys refused: %.0f", seen, refused),
			"raise SLUICE_QUESTIONS if the records fill it; otherwise a fleet had 10,000 live questions, so take or withdraw some")
	}
	if used >= crowdedQuestions*budget {
		return warn(seen, "new keys will be refused: raise SLUICE_QUESTIONS")
	}
	return ok("%s", seen)
}
