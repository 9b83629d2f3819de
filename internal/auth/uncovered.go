package auth

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// Uncovered returns a warning for each entry of old that c lacks, and whose place a pattern
// of c takes (R3903). old is nil at the start.
func (c *Access) Uncovered(path string, old *Access) []string {
	if old == nil {
		return nil
	}
	warnings := slices.Concat(signed.Uncovered(old.Issuers, c.Issuers), c.uncoveredOwners(old))
	for n, text := range warnings {
		warnings[n] = fmt.Sprintf("access file %q: %s", path, text)
	}
	return boundDoubts(path, warnings)
}

// uncoveredOwners is Uncovered for the entries of answers_for.
func (c *Access) uncoveredOwners(old *Access) (found []string) {
	for _, was := range old.grants {
		if len(was.grant.AnswersFor) == 0 {
			continue
		}
		g := c.grantOf(was.digest)
		if g == nil {
			continue
		}
		for _, entry := range was.grant.AnswersFor {
			if !slices.Contains(g.AnswersFor, entry) && signed.Covers(g.AnswersFor, entry) {
				found = append(found, fmt.Sprintf("grant %q of fleet %s: %q was removed from answers_for, but %q still matches it",
					g.Name, g.Fleet, entry, signed.Covering(g.AnswersFor, entry)))
			}
		}
	}
	return found
}
