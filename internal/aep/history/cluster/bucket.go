package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// bucketSuffix follows the cluster's name in the bucket's.
const bucketSuffix = "_usage"

// bucketRetryBeats is the number of heartbeats between two attempts to get a bucket.
const bucketRetryBeats = 5

// permissionAttempts is the number of those attempts from one check of a missing permission
// to the next. NATS logs each refusal.
const permissionAttempts = 6

// The sizes of a bucket in an account that requires one. NATS reserves the whole size, so
// the largest is no more than the totals may take in memory (R2315).
const (
	maxBucketBytes = 256 << 20
	minBucketBytes = 8 << 20
)

// errNoBucket means that a repeat will not help until an operator has changed something.
var errNoBucket = errors.New("the bucket cannot be used")

// bucket is a history.Bucket in a JetStream key-value bucket (R2620).
//
// It uses the bucket's stream directly. The client's KeyValue would need permissions for
// the account's state and for consumers, and it reads from replicas that may be behind.
type bucket struct {
	// Immutable after Open.
	log    *Log
	name   string
	holds  string // for people
	writer string // begins the id of each of this node's writes

	republish *jetstream.RePublish // immutable too; nil for none

	// Owned by keepTrying, after Open.
	denied []string // the subjects to which the NATS user may not publish

	// Atomic.
	usable        atomic.Bool // also while NATS does not answer: Read and Write then fail
	mayCreate     atomic.Bool
	lacksReplicas atomic.Bool // see checkReplicas

	// Owned by the caller of Read, Write and Rewind.
	known      map[history.ItemKey]revision
	position   uint64                // the last Read has covered the stream up to this number
	lastRead   *jetstream.StreamInfo // at its start; nil if the next Read is whole
	maxValue   int32                 // the stream's max_msg_size then; 0 or less for none
	room       int64                 // estimated bytes that totals may still take
	writes     uint64
	hasWritten bool          // since the last Read
	sweptAt    time.Time     // by the server's clock
	sweepDue   bool          // there may be chunks without a head
	orphanAge  time.Duration // see defaultOrphanAge
}

var _ history.BucketLog = (*Log)(nil)

// Bucket returns the cluster's bucket, or nil if this node cannot use one now (R2624).
func (l *Log) Bucket() history.Bucket {
	if l.bucket == nil || !l.bucket.usable.Load() {
		return nil
	}
	return l.bucket
}

// openBucket finds or creates the bucket. A node works without one, so it fails only if
// the connection does.
func (l *Log) openBucket(ctx context.Context) (*bucket, error) {
	b := &bucket{
		log: l, name: l.cfg.Name + bucketSuffix, holds: "the totals of usage", writer: l.nodes.id + "-",
		known: map[history.ItemKey]revision{}, orphanAge: defaultOrphanAge,
	}
	var err error
	b.denied, err = b.deniedOf(append(b.subjectsForUse(), b.api("STREAM.CREATE"))...)
	if err != nil {
		return nil, err
	}
	b.mayCreate.Store(!slices.Contains(b.denied, b.api("STREAM.CREATE")))
	if !b.mayUse() {
		b.warn(fmt.Errorf("the NATS user lacks permission to publish to %s", strings.Join(b.denied, ", publish to ")))
		return b, nil
	}
	b.usable.Store(true)
	_, _ = b.lookUp(ctx) // it has warned, or Read will try again
	return b, nil
}

// subjectsForUse returns where a node publishes to read and write a bucket that exists.
func (b *bucket) subjectsForUse() []string {
	return []string{b.route(b.subject(">")), b.api("STREAM.INFO"), b.api("DIRECT.GET"), b.api("STREAM.MSG.GET")}
}

// deniedOf returns those subjects to which the NATS user may not publish. Any goroutine.
func (b *bucket) deniedOf(subjects ...string) (denied []string, err error) {
	var needed []permission
	for _, subject := range subjects {
		needed = append(needed, permission{verb: publishTo, subject: subject})
	}
	lacking, err := b.log.findDenied(needed)
	for _, p := range lacking {
		denied = append(denied, p.subject)
	}
	return denied, err
}

// mayUse reports whether the NATS user may read and write a bucket that exists.
func (b *bucket) mayUse() bool {
	return len(b.denied) == 0 || (len(b.denied) == 1 && !b.mayCreate.Load())
}

// recheckPermissions tries the denied subjects, up to the first that is still denied.
func (b *bucket) recheckPermissions() {
	for len(b.denied) > 0 {
		reported, err := b.log.conn.client().try(permission{verb: publishTo, subject: b.denied[0]})
		// The connection is in use, so another error may have replaced a refusal.
		if reported != nil || err != nil {
			return
		}
		b.denied = b.denied[1:]
	}
	b.mayCreate.Store(true)
}

func (b *bucket) warn(reason error) {
	b.log.cfg.Logger.Warn("no key-value bucket for the totals of usage, so they last only as long as the stream's checkpoint",
		"bucket", b.name, "reason", reason)
}

// keepTrying looks for the bucket while this node has none.
func (b *bucket) keepTrying(ctx context.Context) {
	for attempt := 1; sleep(ctx, bucketRetryBeats*b.log.cfg.Heartbeat); attempt++ {
		if b.usable.Load() {
			continue
		}
		if attempt%permissionAttempts == 0 {
			b.recheckPermissions()
		}
		if !b.mayUse() {
			continue
		}
		if _, err := b.lookUp(ctx); err == nil {
			b.log.cfg.Logger.Info("the key-value bucket for the totals of usage is available", "bucket", b.name)
			b.usable.Store(true)
		}
	}
}

func (b *bucket) stream() string            { return "KV_" + b.name }
func (b *bucket) subject(key string) string { return "$KV." + b.name + "." + key }
func (b *bucket) api(request string) string {
	return b.log.cfg.apiPrefix() + request + "." + b.stream()
}

// route returns where to publish for a subject. NATS does not pass $KV between domains.
func (b *bucket) route(subject string) string {
	if b.log.cfg.Domain == "" {
		return subject
	}
	return b.log.cfg.apiPrefix() + subject
}

// getter reads the keys that match a pattern.
func (b *bucket) getter(pattern string) getter {
	return getter{conn: b.log.conn, gauge: &b.log.link.fetches, api: b.api, subjects: b.subject(pattern), filters: true}
}

// lookUp asks the leader for the state of the bucket's stream. It creates a missing one,
// and gives the bucket up if NATS refuses that. Any goroutine.
func (b *bucket) lookUp(ctx context.Context) (*jetstream.StreamInfo, error) {
	stream, err := b.log.find(ctx, b.stream())
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = b.create(ctx)
	}
	if err == nil {
		err = b.checkFeatures(stream.CachedInfo().Config)
	}
	if errors.Is(err, errNoBucket) && b.usable.CompareAndSwap(true, false) {
		b.warn(err)
	}
	if err != nil {
		return nil, err
	}
	b.checkReplicas(stream.CachedInfo().Config)
	return fromLeader(stream)
}

// nameIn puts the bucket's name before an error that lacks it. NATS's own errors name no stream,
// and a bucket can be down while the log works.
func (b *bucket) nameIn(err *error) {
	if *err != nil && !strings.Contains((*err).Error(), b.name) {
		*err = fmt.Errorf("the key-value bucket %q: %w", b.name, *err)
	}
}

// create makes the stream that "nats kv add" would, beside the log's and with as many replicas.
func (b *bucket) create(ctx context.Context) (jetstream.Stream, error) {
	if !b.mayCreate.Load() {
		return nil, fmt.Errorf("%w: the NATS user lacks permission to publish to %s", errNoBucket, b.api("STREAM.CREATE"))
	}
	log, err := b.log.lookUp(ctx) // if the account has room for one stream, the log gets it
	if err != nil {
		return nil, err
	}
	stream, err := b.createStream(ctx, jetstream.StreamConfig{
		Name:              b.stream(),
		Description:       "Holds " + b.holds + " of a Sluice cluster",
		RePublish:         b.republish,
		Subjects:          []string{b.subject(">")},
		Storage:           jetstream.FileStorage,
		Replicas:          log.Config.Replicas,
		Placement:         log.Config.Placement,
		MaxMsgsPerSubject: 1,
		Discard:           jetstream.DiscardNew,
		AllowDirect:       true,
		AllowRollup:       true,
		AllowMsgTTL:       true,
		DenyDelete:        true,
		Metadata:          map[string]string{keyID: rand.Text()},
	})
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another node was faster
		return b.log.find(ctx, b.stream())
	}
	if code := errorCode(err); code != 0 && code != codeNoLeader {
		if stream, err := b.log.find(ctx, b.stream()); err == nil { // the other's took the room, or the subject
			return stream, nil
		}
		return nil, fmt.Errorf("%w: NATS refuses to create the stream %s: %w", errNoBucket, b.stream(), err)
	}
	if err != nil {
		return nil, err
	}
	b.log.cfg.Logger.Info("created the key-value bucket for "+b.holds, "bucket", b.name, "replicas", log.Config.Replicas,
		"max_bytes", stream.CachedInfo().Config.MaxBytes)
	return stream, nil
}

// createStream gives the stream a size only if the account requires one (R3040). It finds
// a size that fits by halving, because reading the account's limits needs another permission.
func (b *bucket) createStream(ctx context.Context, config jetstream.StreamConfig) (jetstream.Stream, error) {
	for {
		stream, err := b.log.createStream(ctx, config)
		code := errorCode(err)
		// In a cluster of servers, a lack of storage shows as a lack of suitable peers.
		noPeerHasRoom := code == codeNoPeers && strings.Contains(err.Error(), "insufficient storage")
		isTooLarge := code == codeNoStorage || code == codeSizeTooLarge || noPeerHasRoom
		switch {
		case code == codeSizeRequired && config.MaxBytes == 0:
			config.MaxBytes = maxBucketBytes
		case isTooLarge && config.MaxBytes > minBucketBytes:
			config.MaxBytes /= 2
		default:
			return stream, err
		}
	}
}

// checkFeatures refuses a stream that would lose items, or keep erased ones.
func (b *bucket) checkFeatures(have jetstream.StreamConfig) error {
	for _, feature := range []struct {
		name    string
		present bool
	}{
		{"the single subject " + b.subject(">"), slices.Equal(have.Subjects, []string{b.subject(">")})},
		{"file storage", have.Storage == jetstream.FileStorage},
		{"max_msgs_per_subject of 1", have.MaxMsgsPerSubject == 1},
		{"max_age of 0", have.MaxAge == 0},
		{"limits that discard new messages", have.Retention == jetstream.LimitsPolicy && have.Discard == jetstream.DiscardNew},
		{"allow_direct", have.AllowDirect},
		{"allow_msg_ttl", have.AllowMsgTTL},
		{"the republish setting with which a node creates it", b.republish == nil || (have.RePublish != nil && *have.RePublish == *b.republish)},
	} {
		if !feature.present {
			return fmt.Errorf("%w: the stream %s needs %s", errNoBucket, b.stream(), feature.name)
		}
	}
	return nil
}
