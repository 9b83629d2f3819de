package report

import "time"

// quietTime is how long a Rise waits before it reports a similar level again.
const quietTime = time.Minute

// Rise detects notable growth of a value, sudden or gradual. The zero value
// starts from 0.
type Rise struct {
	// Base is the lowest value since the last report.
	Base int64

	previous   int64
	reported   int64
	reportedAt time.Time
}

// Observe reports whether v exceeds Base by step and by a quarter, and returns
// that base. Within a minute of a report, v must also have doubled, or have
// levelled off a step higher.
func (r *Rise) Observe(now time.Time, v, step int64) (from int64, rose bool) {
	r.Base = min(r.Base, v)
	from = r.Base
	urgent := v >= 2*r.reported || (v >= r.reported+step && v-r.previous <= step/8)
	r.previous = v
	if v-from < max(step, from/4) || (now.Sub(r.reportedAt) < quietTime && !urgent) {
		return from, false
	}
	r.Base = v
	r.reported = v
	r.reportedAt = now
	return from, true
}
