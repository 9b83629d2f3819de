package breakdown

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// Beyond these, the rest adds up as usage.Other (R2311).
const (
	maxRows       = 10_000
	maxCurrencies = 16
)

// Builder adds up totals.
type Builder struct {
	query      Query
	wanted     [columnCount]bool
	groups     map[groupKey]byCurrency
	total      byCurrency
	currencies map[string]struct{}
}

type groupKey struct {
	day   usage.Day
	names [columnCount]string
}

type byCurrency map[string]usage.Amounts

// NewBuilder returns a builder without totals.
func NewBuilder(q Query) *Builder {
	b := &Builder{query: q, groups: map[groupKey]byCurrency{}, total: byCurrency{}, currencies: map[string]struct{}{}}
	for i, column := range columns {
		b.wanted[i] = slices.Contains(q.By, column)
	}
	return b
}

// Add adds one of a fleet's totals.
func (b *Builder) Add(fleet string, e usage.Total) {
	n := e.Names
	key := b.keyOf(e.Day, [...]string{"", fleet, n[usage.Project], n[usage.Person], n[usage.Agent], n[usage.Model]})
	if b.groups[key] == nil && len(b.groups) >= maxRows {
		key = b.keyOf(e.Day, [...]string{"", usage.Other, usage.Other, usage.Other, usage.Other, usage.Other})
	}
	if b.groups[key] == nil {
		b.groups[key] = byCurrency{}
	}
	currency := n[usage.Currency]
	if _, known := b.currencies[currency]; !known && len(b.currencies) >= maxCurrencies {
		currency = usage.Other
	}
	b.currencies[currency] = struct{}{}
	b.groups[key][currency] = b.groups[key][currency].Plus(e.Amounts)
	b.total[currency] = b.total[currency].Plus(e.Amounts)
}

func (b *Builder) keyOf(day usage.Day, names [columnCount]string) (key groupKey) {
	if b.wanted[byDay] {
		key.day = day
	}
	for i, name := range names {
		if b.wanted[i] {
			key.names[i] = name
		}
	}
	return key
}

// Answer returns the rows in the order of their names.
func (b *Builder) Answer(completeSince time.Time) *Answer {
	a := &Answer{Since: b.query.Since.String(), Until: b.query.Until.String(), CompleteSince: completeSince, By: b.query.By}
	a.Total = b.total.sum()
	a.Rows = make([]Row, 0, len(b.groups))
	for key, amounts := range b.groups {
		row := Row{Sum: amounts.sum()}
		key.names[byDay] = key.day.String()
		for i, name := range row.names() {
			if b.wanted[i] {
				*name = &key.names[i]
			}
		}
		a.Rows = append(a.Rows, row)
	}
	slices.SortFunc(a.Rows, func(x, y Row) (order int) {
		for _, column := range a.By {
			order = cmp.Or(order, cmp.Compare(x.name(column), y.name(column)))
		}
		return order
	})
	return a
}

func (amounts byCurrency) sum() Sum {
	s := Sum{Cost: map[string]float64{}}
	var all usage.Amounts
	for currency, a := range amounts {
		all = all.Plus(a)
		if currency != "" && a.Cost >= 0 {
			s.Cost[currency] = float64(a.Cost) / usage.CostUnits
		}
	}
	s.InputTokens, s.OutputTokens = max(all.Input, 0), max(all.Output, 0)
	s.TokensWithoutCost = max(s.InputTokens+s.OutputTokens-max(all.Priced, 0), 0)
	return s
}
