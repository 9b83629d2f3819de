package breakdown

import (
	"fmt"
	"time"
)

// Notes returns the sentences that a reader of the numbers needs. They are safe for a terminal.
func (a *Answer) Notes() (notes []string) {
	period := fmt.Sprintf("UTC days from %s to %s; complete since %s.", a.Since, a.Until, a.CompleteSince.UTC().Format(time.DateTime))
	notes = append(notes, plain(period))
	if n := a.Total.TokensWithoutCost; n > 0 {
		notes = append(notes, grouped(n)+" tokens have no cost: their agents report none, and Sluice has no price list.")
	}
	if a.Outdated != "" {
		notes = append(notes, "The totals may be old: "+plain(a.Outdated)+".")
	}
	return notes
}
