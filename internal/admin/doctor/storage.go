package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// checkStorage reports the withheld fleets, and a history that the relay does not use (R3926).
func (d *doctor) checkStorage(ctx context.Context) finding {
	var s admin.Storage
	var withheld []string
	switch {
	case d.askAsOperator(ctx, admin.StorageQuery, &s) && s.Withheld != nil:
		for _, f := range s.Withheld {
			withheld = append(withheld, describeWithheld(f))
		}
	case d.metrics == nil:
		return skip("needs a token that may operate the whole relay, or the admin listener")
	default:
		if count := d.metrics["sluice_fleets_withheld"]; count > 0 {
			withheld = []string{fmt.Sprintf("withheld fleets, which the relay's log names: %.0f", count)}
		}
		if d.metrics["sluice_history_unused"] > 0 {
			s.UnusedFiles = []string{"history.db"}
		}
	}
	seen := withheld
	for _, name := range s.UnusedFiles {
		seen = append(seen, "the data directory has a "+name+" that the relay does not use")
	}
	switch text := render.Escape(strings.Join(seen, "; ")); {
	case len(withheld) > 0:
		return fail(text, admin.WithheldAdvice)
	case len(seen) > 0:
		return warn(text, admin.UnusedFileAdvice)
	}
	return ok("no fleet is withheld, and no history is left unused")
}

func describeWithheld(f admin.WithheldFleet) string {
	erased := f.Erased.Format(time.RFC3339Nano)
	if f.FoundIn == "" {
		return fmt.Sprintf("fleet %s is withheld until the relay has searched for data from before %s: %s",
			f.Fleet, erased, cmp.Or(f.Error, "the search is under way"))
	}
	return fmt.Sprintf("fleet %s is withheld: the relay has missed its erasure at %s, and holds earlier data in %s", f.Fleet, erased, f.FoundIn)
}
