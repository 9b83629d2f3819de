package device

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// relayState is the result of a check.
type relayState struct {
	waits bool // it supports long polls (S52)
	doubt bool // it once had the owner's data, but does not know the owner now
}

// check reads a relay's health and account, and re-seeds the relay if it has
// lost data (D35). A refusal is not an error, because pushes and pulls get
// their own answers. A closed owner is an error.
func (l *link) check(ctx context.Context) (s relayState, err error) {
	_, r, err := l.open()
	if err != nil {
		return s, err
	}
	h, err := r.health(ctx)
	if err != nil && !answered(err) {
		return s, err
	}
	s.waits, l.healthy = err == nil && h.waits(), err == nil && h.OK
	if err := l.checkClock(ctx, h.ServerTime); err != nil {
		return s, err
	}
	rel, r, err := l.open() // after checkClock, which may pull
	if err != nil {
		return s, err
	}
	a, err := r.status(ctx)
	if _, unknown := refused(err, http.StatusNotFound); unknown {
		s.doubt = rel.Cursor != "" || rel.Acked
		l.empty = l.healthy
		return s, nil
	}
	switch {
	case errors.Is(err, ErrOwnerClosed):
		return s, err
	case err != nil && answered(err):
		l.d.o.Log.Debug("cannot get the relay's status", "relay", l.url, "err", err)
		return s, nil
	case err != nil:
		return s, err
	}
	if lostBy(a, rel) {
		if !h.OK {
			return s, nil // a later check will see it, once the relay is healthy
		}
		if err := l.forget(rel); err != nil {
			return s, err
		}
	}
	l.empty = a.Events == 0
	if !l.empty && !rel.Acked {
		l.d.checkPhrase(false) // they are not its own
	}
	l.unpulled.Store(0)
	if rel.Cursor == "" || l.forgot {
		l.expected = a.Events
		l.unpulled.Store(a.Events)
	}
	return s, l.keep(a, rel, r)
}

// answered reports whether an error came from the relay rather than the
// network.
func answered(err error) bool {
	_, isFault := errors.AsType[*fault](err)
	_, isRefusal := errors.AsType[*Refusal](err)
	return isFault || isRefusal
}

// lostBy reports whether an account shows data loss: it was recreated, or it is
// empty and its head is behind our cursor.
func lostBy(a account, rel devicestore.Relay) bool {
	if rel.Account != "" && a.CreatedAt != "" && rel.Account != a.CreatedAt {
		return true
	}
	cursor, err := strconv.ParseInt(rel.Cursor, 10, 64)
	return err == nil && a.Events == 0 && a.HeadSeq < cursor
}

// keep stores the account of r's owner if it has changed.
func (l *link) keep(a account, before devicestore.Relay, r *remote) error {
	if before.Closed {
		if err := l.d.store.SetClosed(l.relay, r.id.OwnerID, false); err != nil {
			return local(err)
		}
	}
	if !l.forgot && before.Account == a.CreatedAt && before.UsedBytes == a.UsedBytes && before.QuotaBytes == a.QuotaBytes {
		return nil
	}
	return local(l.d.store.SetAccount(l.relay, r.id.OwnerID, a.CreatedAt, a.UsedBytes, a.QuotaBytes))
}

// learn stores the account before the first page is pulled; a push may have
// just created it. If the relay's store counts from 1, only the account
// distinguishes it from a wiped predecessor (D35). A refusal is not an error.
func (l *link) learn(ctx context.Context, rel devicestore.Relay, r *remote) error {
	if rel.Cursor != "" || rel.Account != "" {
		return nil
	}
	a, err := r.status(ctx)
	switch {
	case err == nil:
		return l.keep(a, rel, r)
	case answered(err):
		return nil // the pull gets an answer of its own
	}
	return err
}

// forget queues every row for the relay again and resets the cursor (D35), unless
// another process just did. When DEVICE-5 forbids it, the error is ErrLostAgain or
// *waitReseed.
func (l *link) forget(rel devicestore.Relay) error {
	if l.explicit && l.forgot {
		return ErrLostAgain
	}
	if at := l.d.reseedAt(rel); !l.explicit && at.After(l.d.o.Now()) {
		return &waitReseed{at}
	}
	done, err := l.d.store.Forget(l.relay, rel.Generation, l.d.o.Now())
	if err != nil {
		return local(err)
	}
	l.forgot = true
	l.guard.reset()
	if done {
		l.report.Reseeded = true
		l.d.o.Log.Warn("the relay has lost the owner's data; sending all rows again", "relay", l.url)
	}
	return nil
}

// lost handles a 404 from a pull. Any web server can return one, so /health
// must first confirm a healthy relay. The 404 is normal if the relay never had
// our data; otherwise it has lost the owner (D35). rel is the state before the
// pull. forgot reports whether the pull must restart.
func (l *link) lost(ctx context.Context, rel devicestore.Relay, r *remote, cause error) (forgot bool, err error) {
	never := rel.Cursor == "" && !rel.Acked
	if never && l.healthy {
		return false, nil
	}
	h, err := r.health(ctx)
	switch {
	case err != nil:
		return false, err
	case !h.OK:
		return false, cause
	case never:
		l.healthy = true
		return false, nil
	}
	return true, l.forget(rel)
}
