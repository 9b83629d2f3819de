package relay

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	// A table is reused for reuseFactor times as long as it took to read, which
	// limits it to 0.2 % of a core, but for at most maxReuse.
	reuseFactor = 500
	maxReuse    = 10 * time.Minute
	// readWait is how long one slow table may delay the others.
	readWait = 250 * time.Millisecond
	// staleAfter is the age from which a table says how old it is.
	staleAfter = 5 * time.Second
)

// tableState is what the operator's tables keep. The zero value is ready.
type tableState struct {
	overCap                serve.Tally // connections that no loop has seen
	owners, hosts, letters cachedRows
}

// cachedRows holds the rows of a table that may be slow to read. At most one read
// runs at a time. Any goroutine.
type cachedRows struct {
	mu sync.Mutex
	// Guarded by mu.
	rows        []adminapi.Row
	total       int
	err         error
	at, expires time.Time
	took        time.Duration
	reading     bool
}

// readRows returns a table's rows, and their number before the list was cut.
type readRows func() (rows []adminapi.Row, total int, err error)

// fill returns t with the latest rows, calling read if they have expired.
func (c *cachedRows) fill(ctx context.Context, t adminapi.Table, read readRows) adminapi.Table {
	if done := c.refresh(read); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(readWait):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	t.Rows, t.Total = c.rows, c.total
	switch age := time.Since(c.at); {
	case c.at.IsZero():
		t.Note = "Loading."
	case c.err != nil:
		t.Note = "Cannot read this table: " + c.err.Error()
	case age >= staleAfter:
		t.Note += fmt.Sprintf(" Read %v ago.", age.Round(time.Second))
	}
	return t
}

// expire makes the next fill read again, unless a read is in progress.
func (c *cachedRows) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expires = time.Time{}
}

// refresh starts a read if one is due. Otherwise it returns nil.
func (c *cachedRows) refresh(read readRows) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if c.reading || began.Before(c.expires) {
		return nil
	}
	c.reading = true
	done := make(chan struct{})
	go func() {
		defer close(done)
		rows, total, err := read()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.rows, c.total, c.err, c.at, c.reading = rows, total, err, time.Now(), false
		// The faster of two reads counts, because one may have been merely delayed.
		took := c.at.Sub(began)
		c.expires, c.took = c.at.Add(min(reuseFactor*min(took, c.took), maxReuse)), took
	}()
	return done
}
