package breakdown

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// Beyond these, the rest adds up as usage.Other (R2311).
const (
	maxRows       = 10_000
	maxCurrencies = 16
)

// Answer is the body of GET /usage.
type Answer struct {
	Since         string    `json:"since"`
	Until         string    `json:"until"`
	CompleteSince time.Time `json:"complete_since"`
	By            []string  `json:"by"`
	Rows          []Row     `json:"rows"`
	Total         Sum       `json:"total"`
	Outdated      string    `json:"outdated,omitempty"` // why it may be old
}

// Row has the names that the query asks for. The others are nil.
type Row struct {
	Day     *string `json:"day,omitempty"`
	Fleet   *string `json:"fleet,omitempty"`
	Project *string `json:"project,omitempty"`
	Person  *string `json:"person,omitempty"`
	Agent   *string `json:"agent,omitempty"`
	Model   *string `json:"model,omitempty"`
	Sum
}

// Sum is tokens, and cost by currency.
type Sum struct {
	InputTokens       int64              `json:"input_tokens"`
	OutputTokens      int64              `json:"output_tokens"`
	TokensWithoutCost int64              `json:"tokens_without_cost"`
	Cost              map[string]float64 `json:"cost"`
}

func (r *Row) names() [columnCount]**string {
	return [...]**string{&r.Day, &r.Fleet, &r.Project, &r.Person, &r.Agent, &r.Model}
}

// name returns "" for an unknown column.
func (r *Row) name(column string) string {
	if i := slices.Index(columns[:], column); i >= 0 && *r.names()[i] != nil {
		return **r.names()[i]
	}
	return ""
}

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

func (a *Answer) currencies() []string { return slices.Sorted(maps.Keys(a.Total.Cost)) }
