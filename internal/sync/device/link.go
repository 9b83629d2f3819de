package device

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// link holds one goroutine's state for one relay, in Sync or Follow.
type link struct {
	d     *Device
	relay int64
	url   string
	// explicit is set for Sync, which ignores back-offs and may re-seed once
	// without waiting (D34, DEVICE-5).
	explicit bool
	// progress is called after each request that transferred data; never nil.
	progress func(Progress)
	// sealed is called after sealing intents that other links may have to push;
	// never nil.
	sealed func()
	// pushedPart is called when a batch is acknowledged and more events are unsent;
	// never nil.
	pushedPart func()

	// unpulled estimates the events that a pull has still to return, so that no page
	// is requested early from beyond the last. The links of pushAndPull share it.
	unpulled *atomic.Int64

	report   RelayReport
	expected int64 // events in a full pull, according to the relay; 0 if unknown
	forgot   bool  // the relay was re-seeded in this call
	retried  bool  // damaged pages were requested again in this call
	unknown  bool  // the last drain found that the relay has no such owner yet
	healthy  bool  // /health was OK at the last check
	empty    bool  // a check found no event of the owner
	guard    loopGuard
	learned  limits

	unsentFiles error // names the files that the last upload could not send

	horizon      string // event ids below it may be pushed without asking for the time
	clockWarning string // the last one logged
}

// limits are the push limits learned from a relay's refusals; zero if unknown.
type limits struct {
	count, bytes int
	until        time.Time
}

// limitsFor is how long learned limits apply.
const limitsFor = time.Hour

func (d *Device) newLink(rel devicestore.Relay, explicit bool, progress func(Progress)) *link {
	if progress == nil {
		progress = func(Progress) {}
	}
	return &link{
		d: d, relay: rel.ID, url: rel.Name(), explicit: explicit, progress: progress, sealed: func() {},
		pushedPart: func() {}, unpulled: new(atomic.Int64), report: RelayReport{Relay: rel.Name()},
	}
}

// open reads the relay's stored state and then the owner, in the order that
// identity requires. It returns only store errors.
func (l *link) open() (devicestore.Relay, *remote, error) {
	rel, err := l.d.store.Relay(l.relay)
	if err != nil {
		return rel, nil, local(err)
	}
	id, err := l.d.identity()
	if err != nil {
		return rel, nil, local(err)
	}
	r, err := l.d.remote(rel.URL, id)
	return rel, r, local(err)
}

// tell reports progress of a phase.
func (l *link) tell(phase string, done, total int64) {
	l.progress(Progress{Relay: l.url, Phase: phase, Done: done, Total: max(done, total)})
}

// blobs uploads the chunks that the relay lacks. A 413 is not its error, so that
// the steps after it still run: uploads pause, status shows the reason, and Sync
// fails at its end (D47). atOnce overrides a pause.
func (l *link) blobs(ctx context.Context, atOnce bool) error {
	rel, _, err := l.open()
	if err != nil || rel.Blobs == 0 {
		return err
	}
	paused := l.d.remaining(l.d.blobBackoff(rel.ID).Until) > 0
	if paused && !atOnce {
		return nil
	}
	if err := l.verifyUploads(ctx); err != nil { // before this delivery replaces the record
		return err
	}
	rel, r, err := l.open() // that may have queued more files
	if err != nil {
		return err
	}
	v := &delivery{d: l.d, r: r, relay: rel, progress: l.progress}
	l.unsentFiles, err = v.all(ctx)
	if err != nil {
		return err
	}
	if l.unsentFiles != nil && !l.explicit && !paused {
		l.d.o.Log.Warn("cannot upload", "relay", l.url, "err", l.unsentFiles)
	}
	return l.d.pauseBlobs(rel.ID, l.unsentFiles)
}

// cleanUp runs after a push. It purges the streams of retracted events and
// purged rows (D24, D36) and, if pulled is set, continues a re-key (D39).
func (l *link) cleanUp(ctx context.Context, pulled bool) error {
	if err := l.scrub(ctx); err != nil {
		return err
	}
	if err := l.compact(ctx); err != nil || !pulled {
		return err
	}
	rel, err := l.d.store.Relay(l.relay)
	if err != nil {
		return local(err)
	}
	return l.d.finishRekey(ctx, rel)
}
