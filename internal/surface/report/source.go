package report

import (
	"context"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// Source is all that a surface reports. Every field is optional.
type Source struct {
	// Metrics is called for each scrape, by any goroutine but a loop.
	Metrics func(*Metrics)
	// Load reads one loop's part of the next sample. Loop only.
	Load func(*serve.Worker) Load
	// Sample is called once a second, with the sum of the loops' loads. It must
	// record the same series each time, and never wait for a disk.
	Sample func(*Sampler, *Load)

	Tables []Table
	// Refusals adds to the table of refusals.
	Refusals *serve.Tally
	// Actions has the operator's actions by name.
	Actions map[string]Action
	Pages   []Page
}

// Row limits of a ranking, and of a table that is usually complete.
const (
	TopRows  = 20
	ListRows = 100
)

// Table is a table of the operator's page.
type Table struct {
	// Head has everything but the rows.
	Head adminapi.Table
	// Fill completes a copy of Head for one fleet, or for the whole relay if fleet
	// is "". Any goroutine but a loop.
	Fill func(ctx context.Context, t *adminapi.Table, fleet string) error
	// PerFleet shows the table to the operator of one fleet too.
	PerFleet bool
	// Slow marks a table that may take long, such as one read from disk. It is
	// read less often, and the other tables do not wait for it.
	Slow bool
}

// Action does what an operator of the whole relay asks, and says what it did. An
// error other than a [RefusedError] means that it cannot be done right now.
type Action func(ctx context.Context, target string) (outcome string, err error)

// RefusedError says why an action does not apply to its target or to this relay.
type RefusedError string

// Error implements error.
func (e RefusedError) Error() string { return string(e) }

// Refuse returns an action that is always refused.
func Refuse(why string) Action {
	return func(context.Context, string) (string, error) { return "", RefusedError(why) }
}

// Page is a plain-text page of the admin listener. It needs no token.
type Page struct {
	Path, About string
	Text        func() string // any goroutine
}
