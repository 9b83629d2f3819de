package breakdown

import (
	"maps"
	"slices"
	"time"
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

func (a *Answer) currencies() []string { return slices.Sorted(maps.Keys(a.Total.Cost)) }
