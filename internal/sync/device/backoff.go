package device

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// maxReseedPause is the longest pause between automatic re-seeds.
const maxReseedPause = time.Hour

// backoffAfter returns the back-off after a relay error (D34), given the previous
// one.
func (d *Device) backoffAfter(err error, before devicestore.Backoff) devicestore.Backoff {
	pause, reason := d.o.Pace, "network: "+printable(err.Error())
	if f, ok := errors.AsType[*fault](err); ok {
		// The fault may be brief or permanent, so back off exponentially.
		pause = min(d.o.Pace<<min(before.Fails, 16), max(d.o.TerminalPause, d.o.Pace))
		reason = f.reason
	} else if r, ok := errors.AsType[*Refusal](err); ok {
		if terminal(r.Status) {
			pause = d.o.TerminalPause
		}
		pause = max(pause, r.RetryAfter)
		reason = strconv.Itoa(r.Status)
		if r.Code != "" {
			reason += " " + r.Code
		}
	} else if errors.Is(err, devicestore.ErrDeferredFull) {
		pause, reason = d.o.TerminalPause, "deferred_full"
	} else if errors.Is(err, ErrLostAgain) {
		reason = "lost again"
	} else if errors.Is(err, errChunkDamaged) {
		pause, reason = d.o.TerminalPause, "damaged file"
	}
	return devicestore.Backoff{Until: d.o.Now().Add(pause), Reason: reason, Fails: before.Fails + 1}
}

// terminal reports whether an immediate retry would get the same status:
// redirects and 4xx except 408 (D34).
func terminal(status int) bool { return status < 500 && status != http.StatusRequestTimeout }

// causedByRelay reports whether err is neither a local failure nor a
// cancellation.
func causedByRelay(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	_, local := errors.AsType[*localError](err)
	return !local
}

// localError is a failure of the store: no relay is to blame.
type localError struct{ err error }

func (e *localError) Error() string { return e.err.Error() }
func (e *localError) Unwrap() error { return e.err }

// local wraps a store error, except ErrDeferredFull, which the relay causes.
func local(err error) error {
	if err == nil || errors.Is(err, devicestore.ErrDeferredFull) {
		return err
	}
	return &localError{err}
}

// settle stores the back-off of the relay's pushes or of its pulls after an
// attempt, and counts a malformed response.
func (l *link) settle(ctx context.Context, push bool, err error) error {
	rel, loadErr := l.d.store.Relay(l.relay)
	if loadErr != nil {
		return errors.Join(err, local(loadErr))
	}
	before := rel.Pull
	if push {
		before = rel.Push
	}
	if err == nil {
		if before == (devicestore.Backoff{}) {
			return nil
		}
		return local(l.d.store.SetBackoff(l.relay, push, devicestore.Backoff{}))
	}
	if !causedByRelay(ctx, err) {
		return err
	}
	var stored error
	if f, ok := errors.AsType[*fault](err); ok {
		stored = l.d.store.Refuse(l.relay, devicestore.Refusal{Reason: f.reason})
	}
	if gone, ok := refused(err, http.StatusGone); ok {
		stored = l.d.store.SetClosed(l.relay, gone.owner, true)
		if errors.Is(stored, devicestore.ErrOwnerChanged) {
			return local(stored) // another process has just re-keyed, and closed the old owner
		}
	}
	backoff := l.d.backoffAfter(err, before)
	if wait, ok := errors.AsType[*waitReseed](err); ok {
		backoff.Until = wait.until
		backoff.Reason = "waiting before sending all rows again"
	}
	if stored = errors.Join(stored, l.d.store.SetBackoff(l.relay, push, backoff)); stored != nil {
		return errors.Join(err, local(stored))
	}
	return err
}

// remaining returns the time left in a back-off. An impossibly long one means
// that the clock was set back, and counts as over.
func (d *Device) remaining(until time.Time) time.Duration {
	left := until.Sub(d.o.Now())
	if left > max(d.o.Pace, d.o.TerminalPause, client.MaxRetryAfter, d.o.ReseedPause, maxReseedPause) {
		return 0
	}
	return max(left, 0)
}

// waitReseed is a re-seed that has to wait (DEVICE-5).
type waitReseed struct{ until time.Time }

func (w *waitReseed) Error() string {
	return "the relay has lost the owner's data; all rows will be sent again later"
}

// reseedAt returns the earliest time for a relay's next automatic re-seed. The
// pause doubles from a minute to an hour. There is no pause if the clock was
// set back to before the last re-seed.
func (d *Device) reseedAt(rel devicestore.Relay) time.Time {
	if rel.Reseeds == 0 || rel.ReseededAt.IsZero() || rel.ReseededAt.After(d.o.Now()) {
		return time.Time{}
	}
	pause := min(d.o.ReseedPause<<min(rel.Reseeds-1, 16), max(maxReseedPause, d.o.ReseedPause))
	return rel.ReseededAt.Add(pause)
}
