package admin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

const (
	// shareTime is how long viewers share a table. It is below the page's polling
	// interval, so a single viewer always gets a new one.
	shareTime = 750 * time.Millisecond
	// A slow table is reused for reuseFactor times as long as it took to read, which
	// limits it to 0.2 % of a core, but for at most maxReuse.
	reuseFactor = 500
	maxReuse    = 10 * time.Minute
	// readWait is how long a slow table may delay the others.
	readWait = 250 * time.Millisecond
	// staleAfter is the age from which a table says how old it is.
	staleAfter = 5 * time.Second
	// maxCachedFleets bounds the fleets whose tables are kept at once.
	maxCachedFleets = 64
)

// tableCache gives the viewers of a fleet one copy of each table, so that the
// relay's work does not grow with their number. The zero value is ready. Any
// goroutine.
type tableCache struct {
	mu      sync.Mutex
	fleets  map[string]map[string]*cachedTable // by fleet and table ID
	version uint64                             // see ErasingSource
}

// cachedTable is guarded by the cache's mutex.
type cachedTable struct {
	table       adminapi.Table
	at, expires time.Time
	took        time.Duration
	reading     chan struct{} // closed when the read in progress ends; nil without one
}

// get returns the latest copy of a table, and reads it again if that has expired.
// ctx is not a request's, because other viewers wait for the same read.
func (c *tableCache) get(ctx context.Context, source report.Table, fleet string) adminapi.Table {
	c.mu.Lock()
	e := c.entryLocked(fleet, source.Head)
	begins := e.reading == nil && !time.Now().Before(e.expires)
	if begins {
		e.reading = make(chan struct{})
		go c.read(ctx, e, source, fleet)
	}
	reading := e.reading
	c.mu.Unlock()

	switch {
	case reading != nil && !source.Slow:
		<-reading
	case begins:
		select {
		case <-reading:
		case <-time.After(readWait):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	t := e.table
	if age := time.Since(e.at); !e.at.IsZero() && age >= staleAfter {
		t.Note += fmt.Sprintf(" Read %v ago.", age.Round(time.Second))
	}
	return t
}

func (c *tableCache) entryLocked(fleet string, head adminapi.Table) *cachedTable {
	if c.fleets[fleet] == nil {
		if c.fleets == nil || len(c.fleets) >= maxCachedFleets {
			c.fleets = map[string]map[string]*cachedTable{"": c.fleets[""]} // keeps the slow tables
		}
		c.fleets[fleet] = map[string]*cachedTable{}
	}
	if c.fleets[fleet][head.ID] == nil {
		head.Note = "Loading."
		c.fleets[fleet][head.ID] = &cachedTable{table: head}
	}
	return c.fleets[fleet][head.ID]
}

func (c *tableCache) read(ctx context.Context, e *cachedTable, source report.Table, fleet string) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTime)
	defer cancel()
	began, t := time.Now(), source.Head
	if err := fill(ctx, source, &t, fleet); err != nil {
		t.Note = "Cannot read this table: " + err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	keep, took := shareTime, time.Since(began)
	if source.Slow {
		// The faster of two reads counts, because one may have been merely delayed.
		keep = max(keep, min(reuseFactor*min(took, e.took), maxReuse))
	}
	close(e.reading)
	*e = cachedTable{table: t, at: time.Now(), expires: time.Now().Add(keep), took: took}
}

// fill contains a panic, as net/http would for a handler.
func fill(ctx context.Context, source report.Table, t *adminapi.Table, fleet string) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return source.Fill(ctx, t, fleet)
}

// forget makes the next get of a fleet's tables read again, unless a read is in
// progress.
func (c *tableCache) forget(fleet string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.fleets[fleet] {
		e.expires = time.Time{}
	}
}

// dropBefore drops all tables if they are from before an erasure (R3946). Merely
// expired, a slow table would still be shown while it is read again. A read in
// progress fills an entry that no later viewer gets.
func (c *tableCache) dropBefore(version uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if version > c.version {
		c.version = version
		c.fleets = nil
	}
}
