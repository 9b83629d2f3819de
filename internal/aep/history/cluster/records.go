package cluster

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
)

// recordsSuffix follows the cluster's name in that of the bucket of kept questions.
const recordsSuffix = "_questions"

// The headers of a record (R5002).
const (
	headerLive   = "Sluice-Live"
	headerCharge = "Sluice-Charge"
	headerUntil  = "Sluice-Until" // Unix milliseconds
	headerEra    = "Sluice-Era"
)

const (
	// In a bucket with a size, new records leave 1/recordReserveShare of it to the others' changes.
	recordReserveShare = 8
	// parallelErasures is how many records Erase removes at once.
	parallelErasures = 32
)

// records is a history.Records in a bucket of its own, with one message for each record.
type records struct {
	// Immutable after construction. Of bucket, only the methods for any goroutine are used.
	bucket *bucket
	news   chan message  // what NATS has republished, until Follow takes it
	found  chan struct{} // holds one token when a call has found the bucket

	// Atomic.
	isPermitted atomic.Bool
	exists      atomic.Bool // the bucket was there, and fit for use
	isSized     atomic.Bool
	followed    atomic.Pointer[charges] // nil unless Follow has read all records

	subscribe sync.Once
	counting  chanlock.Mutex // held while all records are read for their charges

	checking chanlock.Mutex
	// Guarded by checking.
	denial    error
	checkedAt time.Time
}

var _ history.RecordLog = (*Log)(nil)

// Records implements history.RecordLog.
func (l *Log) Records() history.Records { return l.records }

func newRecords(l *Log) *records {
	b := &bucket{log: l, name: l.cfg.Name + recordsSuffix, holds: "kept questions"}
	// Every node may subscribe to this subject, and no node has that id.
	b.republish = &jetstream.RePublish{Source: b.subject("*.*.*"), Destination: l.prefix + ".node.questions"}
	b.mayCreate.Store(true)
	return &records{bucket: b, news: make(chan message, maxNews), found: make(chan struct{}, 1)}
}

// permit returns ErrNoRecords if the NATS user may not read and write the bucket. NATS logs each
// refusal, so a missing permission is tried again only with recheck, and not at every call.
func (r *records) permit(recheck bool) error {
	if r.isPermitted.Load() {
		return nil
	}
	r.checking.Lock()
	defer r.checking.Unlock()
	b := r.bucket
	isDue := recheck && time.Since(r.checkedAt) >= bucketRetryBeats*b.log.cfg.Heartbeat
	if !r.checkedAt.IsZero() && (r.denial == nil || !isDue) {
		return r.denial
	}
	denial, err := r.tryPublishing(b.subjectsForUse()...)
	if err != nil {
		return err
	}
	r.denial, r.checkedAt = denial, time.Now()
	r.isPermitted.Store(denial == nil)
	return denial
}

func (r *records) tryPublishing(subjects ...string) (denial, err error) {
	denied, err := r.bucket.deniedOf(subjects...)
	if len(denied) > 0 {
		denial = fmt.Errorf("%w: the NATS user lacks permission to publish to %s", history.ErrNoRecords, strings.Join(denied, ", "))
	}
	return denial, err
}

// find returns the state of the bucket's stream, or nil if there is none.
func (r *records) find(ctx context.Context) (*jetstream.StreamInfo, error) {
	stream, err := r.bucket.log.find(ctx, r.bucket.stream())
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		r.exists.Store(false)
		r.bucket.lacksReplicas.Store(false)
		return nil, nil
	}
	return r.accept(stream, err)
}

// create is find for a write.
func (r *records) create(ctx context.Context) (*jetstream.StreamInfo, error) {
	if info, err := r.find(ctx); info != nil || err != nil {
		return info, err
	}
	if err := errors.Join(r.tryPublishing(r.bucket.api("STREAM.CREATE"))); err != nil {
		return nil, err
	}
	return r.accept(r.bucket.create(ctx))
}

func (r *records) accept(stream jetstream.Stream, err error) (*jetstream.StreamInfo, error) {
	if err == nil {
		err = r.bucket.checkFeatures(stream.CachedInfo().Config)
	}
	if errors.Is(err, errNoBucket) {
		err = fmt.Errorf("%w: %w", history.ErrNoRecords, err)
	}
	if err != nil {
		return nil, err
	}
	r.bucket.checkReplicas(stream.CachedInfo().Config)
	r.isSized.Store(stream.CachedInfo().Config.MaxBytes > 0)
	if !r.exists.Swap(true) {
		r.wakeFollower()
	}
	return fromLeader(stream)
}

func (r *records) wakeFollower() {
	select {
	case r.found <- struct{}{}:
	default:
	}
}

// findIfPermitted is find for the calls that every relay makes, also one that keeps no questions.
// To those, a bucket that this node may not use is empty.
func (r *records) findIfPermitted(ctx context.Context) (*jetstream.StreamInfo, error) {
	err := r.permit(false)
	if errors.Is(err, history.ErrNoRecords) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return r.find(ctx)
}

func recordKey(fleet, id string) string { return "f" + hex.EncodeToString([]byte(fleet)) + "." + id }

// storedOf reads a message. Without data, that is the marker of an erased record.
func (r *records) storedOf(m message) history.Stored {
	token, id, _ := strings.Cut(strings.TrimPrefix(m.subject, r.bucket.subject("f")), ".")
	fleet, _ := hex.DecodeString(token) // only nodes write keys
	return history.Stored{
		Fleet: string(fleet), ID: id, Revision: m.number, Changed: m.stored,
		Live:   m.header.Get(headerLive) == "true",
		Charge: int64(headerNumber(m.header, headerCharge)),
		Until:  time.UnixMilli(int64(headerNumber(m.header, headerUntil))),
		Era:    int64(headerNumber(m.header, headerEra)),
		Data:   m.data,
	}
}

// Get implements history.Records. It asks the leader, because a replica may be behind. So may a
// leader that is cut off and does not know it yet, but no Swap then succeeds on what it has said.
func (r *records) Get(ctx context.Context, fleet, id string) (_ history.Stored, err error) {
	defer r.bucket.nameIn(&err)
	none := history.Stored{Fleet: fleet, ID: id}
	if err := r.permit(true); err != nil {
		return none, err
	}
	if !r.exists.Load() {
		if info, err := r.find(ctx); info == nil {
			return none, err
		}
	}
	m, err := r.bucket.getter(recordKey(fleet, id)).askLeader(ctx, 1)
	if errorCode(err) == jetstream.JSErrCodeStreamNotFound {
		r.exists.Store(false) // for the retry
	}
	if err != nil || len(m.data) == 0 {
		return none, err
	}
	return r.storedOf(m), nil
}

// Swap implements history.Records.
func (r *records) Swap(ctx context.Context, next history.Stored) (_ uint64, err error) {
	defer r.bucket.nameIn(&err)
	if err := r.prepare(ctx, next); err != nil {
		return 0, err
	}
	key := recordKey(next.Fleet, next.ID)
	m := r.bucket.newValue(key, next.Data)
	m.Header = nats.Header{
		jetstream.MsgTTLHeader: {lifetimeOf(next).String()},
		headerLive:             {strconv.FormatBool(next.Live)},
		headerCharge:           {strconv.FormatInt(next.Charge, 10)},
		headerUntil:            {strconv.FormatInt(next.Until.UnixMilli(), 10)},
		headerEra:              {strconv.FormatInt(next.Era, 10)},
	}
	revision, err := r.bucket.commit(ctx, m, next.Revision)
	if next.Revision == 0 && errors.Is(err, history.ErrBehind) {
		revision, err = r.replaceMarker(ctx, key, m)
	}
	switch {
	case lacksRoom(err):
		err = fmt.Errorf("%w: %s: %w", history.ErrBucketFull, r.bucket.stream(), err)
	case isTooLong(err):
		err = fmt.Errorf("%w: raise max_payload, or max_msg_size of %s: %w", history.ErrNoRecords, r.bucket.stream(), err)
	}
	return revision, err
}

// lifetimeOf returns how long a record has left, rounded up to NATS's whole seconds.
func lifetimeOf(s history.Stored) time.Duration {
	return max(time.Until(s.Until), 0).Truncate(time.Second) + time.Second
}

// prepare creates the bucket, and refuses a new record that would take the room of others' answers.
func (r *records) prepare(ctx context.Context, next history.Stored) error {
	if err := r.permit(true); err != nil {
		return err
	}
	isNew := next.Revision == 0
	if r.exists.Load() && (!isNew || !r.isSized.Load()) {
		return nil
	}
	info, err := r.create(ctx)
	if err != nil || !isNew || info.Config.MaxBytes <= 0 {
		return err
	}
	byFleet, err := r.Charges(ctx)
	var charged int64
	for _, charge := range byFleet {
		charged += charge
	}
	limit := info.Config.MaxBytes
	if err == nil && max(charged, int64(info.State.Bytes))+next.Charge > limit-limit/recordReserveShare {
		err = fmt.Errorf("%w: raise max_bytes of the stream %s", history.ErrBucketFull, r.bucket.stream())
	}
	return err
}

// replaceMarker stores a new record whose key still has the marker of an erased one.
func (r *records) replaceMarker(ctx context.Context, key string, m *nats.Msg) (uint64, error) {
	old, err := r.bucket.getter(key).askLeader(ctx, 1)
	if err != nil {
		return 0, err
	}
	if len(old.data) > 0 {
		return 0, history.ErrBehind
	}
	return r.bucket.commit(ctx, m, old.number)
}

// List implements history.Records.
func (r *records) List(ctx context.Context, q history.RecordQuery, visit func(history.Stored) bool) (err error) {
	defer r.bucket.nameIn(&err)
	if err := r.permit(true); err != nil {
		return err
	}
	info, err := r.find(ctx)
	if info == nil || q.After >= info.State.LastSeq {
		return err
	}
	from, err := r.firstSince(ctx, q.Since, q.After+1, info.State.LastSeq+1)
	if err != nil {
		return err
	}
	pattern := recordKey(q.Fleet, "*.*")
	if q.AllFleets {
		pattern = "*.*.*"
	}
	return r.scan(ctx, pattern, from, func(s history.Stored) bool { return s.Changed.Before(q.Since) || visit(s) })
}

// firstSince searches the numbers from low to high for the first whose message is not older than since.
func (r *records) firstSince(ctx context.Context, since time.Time, low, high uint64) (uint64, error) {
	for low < high && !since.IsZero() {
		middle := low + (high-low)/2
		m, err := r.bucket.getter(">").askLeader(ctx, middle)
		switch {
		case err != nil:
			return 0, err
		case m.number != 0 && m.stored.Before(since):
			low = m.number + 1
		default:
			high = middle
		}
	}
	return low, nil
}

func (r *records) scan(ctx context.Context, pattern string, from uint64, visit func(history.Stored) bool) error {
	return r.bucket.getter(pattern).scan(ctx, from, func(m message) bool { return len(m.data) == 0 || visit(r.storedOf(m)) })
}

// OfSession implements history.Records.
func (r *records) OfSession(ctx context.Context, fleet, session string, visit func(history.Stored) bool) (err error) {
	defer r.bucket.nameIn(&err)
	if info, err := r.findIfPermitted(ctx); info == nil {
		return err
	}
	return r.scan(ctx, recordKey(fleet, session+".*"), 1, visit)
}

// Erase implements history.Records. It makes another pass if a record has changed under the last.
func (r *records) Erase(ctx context.Context, fleet string, era int64) (err error) {
	defer r.bucket.nameIn(&err)
	if info, err := r.findIfPermitted(ctx); info == nil {
		return err
	}
	for {
		hasMissed, err := r.erasePass(ctx, fleet, era)
		if err != nil || !hasMissed {
			return err
		}
	}
}

func (r *records) erasePass(ctx context.Context, fleet string, era int64) (hasMissed bool, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var missed atomic.Bool
	var running sync.WaitGroup
	turns := make(chan struct{}, parallelErasures)
	err = r.scan(ctx, recordKey(fleet, "*.*"), 1, func(s history.Stored) bool {
		if s.Era >= era {
			return true
		}
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			// After a crash, NATS can find the record in its files again, and only the marker
			// then hides it. The further day allows for clocks that differ.
			marker := r.bucket.newMarker(recordKey(fleet, s.ID), lifetimeOf(s)+erasureAge)
			_, err := r.bucket.commit(ctx, marker, s.Revision)
			if errors.Is(err, history.ErrBehind) {
				missed.Store(true)
			} else if err != nil {
				fail(err)
			}
		})
		return ctx.Err() == nil
	})
	running.Wait()
	return missed.Load(), errors.Join(context.Cause(ctx), err)
}
