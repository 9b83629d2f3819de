package auth

import (
	"cmp"
	"maps"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/memory"
)

const (
	// generationBytes bounds each half of a verdictCache. A verdict counts as its
	// token's length plus verdictBytes.
	generationBytes = 32 << 20
	verdictBytes    = 1 << 10
)

// verdict is the outcome of checking a signed token.
type verdict struct {
	grant *Grant
	err   error
	until time.Time // when a new request needs a new check
	bytes int
}

// verdictCache keeps the recently used verdicts in two generations, so that a
// new verdict outlasts the requests that waited for it. The zero value is empty.
type verdictCache struct {
	recent, older map[digest]*verdict
	recentBytes   int
	limitBytes    int // of a generation; 0 for generationBytes
}

// FitMemory lowers the caches of checked tokens to one budget of the plan.
func (a *Auth) FitMemory(plan memory.Plan) {
	const generations = 4 // two of each cache
	limit := int(plan.Fit(generations*generationBytes) / generations)
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	a.pool.accepted.limitBytes = limit
	a.pool.refused.limitBytes = limit
}

func (c *verdictCache) get(d digest) *verdict {
	if v := c.older[d]; v != nil {
		c.put(d, v)
	}
	return c.recent[d]
}

func (c *verdictCache) put(d digest, v *verdict) {
	c.remove(d)
	if c.recent == nil || c.recentBytes+v.bytes > cmp.Or(c.limitBytes, generationBytes) {
		c.older = c.recent
		c.recent = map[digest]*verdict{}
		c.recentBytes = 0
	}
	c.recent[d] = v
	c.recentBytes += v.bytes
}

func (c *verdictCache) remove(d digest) {
	if v := c.recent[d]; v != nil {
		c.recentBytes -= v.bytes
	}
	delete(c.recent, d)
	delete(c.older, d)
}

// sweep removes the verdicts that ran out before t.
func (c *verdictCache) sweep(t time.Time) {
	maps.DeleteFunc(c.older, func(_ digest, v *verdict) bool { return v.until.Before(t) })
	for d, v := range c.recent {
		if v.until.Before(t) {
			c.remove(d)
		}
	}
}
