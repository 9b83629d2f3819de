package breakdown

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// whyApproximate explains the reasons of an [ApproximateDay].
var whyApproximate = map[string]string{
	wholeDay:  "some totals have no hours, and count under their UTC date",
	splitHour: "totals are kept by the UTC hour, and the one around midnight counts under the day on which it begins",
}

// whyFolded explains the limit of a [Fold].
var whyFolded = map[string]string{
	limitNames[limitOfTotals]:     "the relay's totals were full",
	limitNames[limitOfRows]:       "the report has too many rows; ask for fewer names or days",
	limitNames[limitOfSize]:       "the report is too large; ask for fewer names or days",
	limitNames[limitOfCurrencies]: "the report has too many currencies",
}

// Notes returns the sentences that a reader of the numbers needs. They are safe for a terminal.
func (a *Answer) Notes() []string {
	notes := []string{a.periodNote()}
	notes = append(notes, a.approximateNotes()...)
	for _, f := range a.Folded {
		notes = append(notes, f.note())
	}
	if n := a.Total.TokensWithoutCost; n > 0 {
		notes = append(notes, grouped(n)+" tokens have no cost: their agents report none, and Sluice has no price list.")
	}
	if a.Outdated != "" {
		notes = append(notes, "The totals may be old: "+a.Outdated+".")
	}
	for i, note := range notes {
		notes[i] = plain(note)
	}
	return notes
}

func (a *Answer) periodNote() string {
	complete := a.CompleteSince.UTC().Format(time.DateTime)
	if a.Zone == "" || a.Zone == "UTC" {
		return fmt.Sprintf("UTC days from %s to %s; complete since %s.", a.Since, a.Until, complete)
	}
	return fmt.Sprintf("Days in %s from %s to %s; complete since %s UTC.", a.Zone, a.Since, a.Until, complete)
}

func (a *Answer) approximateNotes() (notes []string) {
	days := map[string][]string{}
	for _, d := range a.Approximate {
		days[d.Reason] = append(days[d.Reason], d.Day)
	}
	for _, reason := range slices.Sorted(maps.Keys(days)) {
		notes = append(notes, fmt.Sprintf("Approximate on %s: %s.", runsOf(days[reason]), cmp.Or(whyApproximate[reason], reason)))
	}
	return notes
}

// runsOf lists sorted dates, and of consecutive ones only the first and the last.
func runsOf(dates []string) string {
	var runs []string
	var start string
	var previous usage.Day
	for i, date := range dates {
		day, _ := usage.ParseDay(date) // what is no date continues no run
		if i > 0 && day == previous+1 {
			runs[len(runs)-1] = start + " to " + date
		} else {
			start = date
			runs = append(runs, date)
		}
		previous = day
	}
	return strings.Join(runs, ", ")
}

func (f *Fold) note() string {
	tokens := f.InputTokens + f.OutputTokens
	amounts := []string{grouped(tokens) + " tokens"}
	if tokens == 1 {
		amounts[0] = "1 token"
	}
	for _, currency := range slices.Sorted(maps.Keys(f.Cost)) {
		amounts = append(amounts, costText(f.Sum, currency)+" "+currency)
	}
	return fmt.Sprintf(`Folded into "other" by %s, so named figures may be too low: %s. Cause: %s.`,
		strings.Join(f.Names, ", "), strings.Join(amounts, ", "), cmp.Or(whyFolded[f.Limit], f.Limit))
}
