package publish

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// firstWait is short, since a relay that restarts is soon back.
	firstWait = 100 * time.Millisecond
	maxWait   = 10 * time.Second
)

// outage handles a period in which the relay accepts nothing: back-off, timeout
// and notices.
type outage struct {
	timeout time.Duration // 0 is never
	notice  func(string)

	begun   time.Time // zero while there is none
	backoff client.Backoff
}

func newOutage(timeout time.Duration, notice func(string)) outage {
	return outage{timeout: timeout, notice: notice, backoff: client.Backoff{First: firstWait, Longest: maxWait}}
}

// wait waits before the next try after a failure, at least for the time that
// the relay asked for. The error is ErrGaveUp, or that of ctx.
func (o *outage) wait(ctx context.Context, failure error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	now := time.Now()
	if o.begun.IsZero() {
		o.begun = now
		o.notice(fmt.Sprintf("%v; trying again", failure))
	}
	atLeast := client.AskedWait(failure)
	d := o.backoff.Next(atLeast)
	if o.timeout > 0 {
		left := o.timeout - now.Sub(o.begun)
		if left <= 0 || atLeast > left {
			return fmt.Errorf("%w after %v: %w", ErrGaveUp, now.Sub(o.begun).Round(time.Millisecond), failure)
		}
		d = min(d, left)
	}
	return client.Pause(ctx, d)
}

// over ends the outage and resets the back-off.
func (o *outage) over() {
	if !o.begun.IsZero() {
		o.notice(fmt.Sprintf("the relay accepts events again after %v", time.Since(o.begun).Round(time.Millisecond)))
	}
	o.begun = time.Time{}
	o.backoff.Reset()
}
