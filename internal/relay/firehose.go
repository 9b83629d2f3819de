package relay

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	codec "github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/firehosestore"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// FirehoseFile is the name of the firehose's database in the data directory.
const FirehoseFile = "firehose.db"

const (
	// tickInterval is how often unneeded frames are released. That must happen
	// within a second (F33) and can take two ticks, because a loop may only notice
	// at the first.
	tickInterval = time.Second / 2
	// graceIntervals is the number of FIREHOSE_CURSOR_PERSIST_MS intervals after
	// startup in which no upstream cursor is stored. The default 12 s let a
	// consumer reconnect with back-offs of 1, 2 and 4 s.
	graceIntervals = 3
	// upstreamStopTime is how long a shutdown waits for upstream frames in flight
	// and for upstream state to be stored.
	upstreamStopTime = 2 * time.Second
)

type firehoseParts struct {
	surface  *firehoseserver.Surface
	producer *firehoseserver.Producer
	numbers  *firehoseserver.Numbers
	ring     *stream.Ring
	store    *firehosestore.Store
	upstream *upstream.Manager // nil when no host is followed
}

// openFirehose creates the firehose, if enabled. Unreadable state is a startup
// error, because numbers could repeat.
func (r *Relay) openFirehose() error {
	if !r.cfg.Serves(config.SurfaceFirehose) {
		return nil
	}
	c := &r.cfg.Firehose
	f := &firehoseParts{ring: stream.NewRing(stream.Bounds{Frames: c.ReplayFrames, Bytes: c.ReplayBytes})}
	path := filepath.Join(r.cfg.Data, FirehoseFile)
	db, err := firehosestore.Open(firehosestore.Config{Path: path, OnStore: raiseMaxProcs})
	if err != nil {
		return err
	}
	f.store = db
	f.numbers, err = firehoseserver.OpenNumbers(db, firehoseserver.NumbersConfig{Mode: c.FloorMode, Floor: c.Floor, Block: c.Reserve})
	if err != nil {
		return errors.Join(err, db.Close())
	}
	f.producer = firehoseserver.NewProducer(firehoseserver.Config{
		Ring: f.ring, Numbers: f.numbers,
		SyncInterval: c.SyncInterval, HeldBytes: c.ReplayBytes, HeldFrames: c.ReplayFrames, MaxFrameBytes: c.MaxFrameBytes,
		Published: func() { f.surface.Ring() },
		Failed:    func(err error) { r.log.Error("firehose", "error", err) },
	})
	parts := firehoseserver.Parts{
		Log: r.log, Producer: f.producer, Ring: f.ring,
		PublishToken: r.cfg.FirehosePublishToken.Reveal(),
		AdminToken:   r.cfg.FirehoseAdminToken.Reveal(),
		Health:       db.Ping,
	}
	if len(c.Upstreams) > 0 {
		if f.upstream, err = upstream.New(upstream.Config{
			Upstreams: c.Upstreams, Verify: c.Verify, Persist: c.PersistInterval, Grace: graceIntervals * c.PersistInterval, MaxFrameBytes: c.MaxFrameBytes,
			Publish: func(frame *codec.Frame) (int64, error) { return f.producer.Forward(frame) },
			Store:   db, Log: r.log,
		}); err != nil {
			return errors.Join(err, f.producer.Stop(nil, nil), db.Close())
		}
		parts.Upstream = upstreamRoutes{f.upstream}
		// No earlier: while booting, the ring keeps frames without its bounds.
		parts.Listening = func() error {
			if err := f.upstream.Start(); !errors.Is(err, upstream.ErrState) {
				return err
			}
			return nil // already started
		}
	}
	f.surface = firehoseserver.NewSurface(*c, parts)
	r.firehose = f
	return nil
}

// startFirehose opens the stream, unless the producer is to do that (F39).
func (r *Relay) startFirehose() error {
	f := r.firehose
	if f == nil {
		return nil
	}
	if err := f.producer.Booting(); err != nil {
		return err
	}
	if r.cfg.Firehose.WaitForProducer {
		r.log.Info("firehose refuses consumers until the producer calls POST /firehose/listening")
	} else if err := f.surface.Listen(); err != nil {
		return err
	}
	go r.every(tickInterval, f.surface.Tick)
	go r.every(tickInterval, func() { // a separate goroutine, because it may wait for the disk
		_ = f.numbers.Refresh() // Probe reports a store that cannot be read
		f.store.Probe()
	})
	return nil
}

// firehoseReady returns why the firehose's store cannot be written, or nil. It
// never blocks.
func (r *Relay) firehoseReady() error {
	if r.firehose == nil {
		return nil
	}
	return r.firehose.store.Ready()
}

// stopFirehose stops accepting frames, publishes the held ones and stores the
// final number (F48). The loops disconnect the consumers.
func (r *Relay) stopFirehose() {
	f := r.firehose
	if f == nil {
		return
	}
	if f.upstream != nil {
		ctx, cancel := context.WithTimeout(context.Background(), upstreamStopTime)
		defer cancel()
		if err := f.upstream.Stop(ctx); err != nil && !errors.Is(err, upstream.ErrState) {
			r.log.Error("could not save all upstream state", "error", err)
		}
	}
	if err := f.producer.Stop(nil, nil); err != nil && !errors.Is(err, firehoseserver.ErrPhase) {
		r.log.Error("firehose could not record a clean shutdown", "error", err)
	}
}

// closeFirehose releases the firehose's resources, after all requests have
// ended.
func (r *Relay) closeFirehose() error {
	if r.firehose == nil {
		return nil
	}
	r.stopFirehose()
	return r.firehose.store.Close()
}

// firehoseStats returns nil if the surface is off.
func (r *Relay) firehoseStats() *admin.FirehoseStats {
	f := r.firehose
	if f == nil {
		return nil
	}
	c := f.surface.Counters()
	s := &admin.FirehoseStats{
		Connected: c.Connected, TooSlow: c.TooSlow, Future: c.Future, Outdated: c.Outdated,
		Stalled: c.Stalled, Unanswered: c.Unanswered, Published: c.Published, Refused: c.Refused,
		Consumers: c.Consumers,
	}
	s.HeldFrames, s.HeldBytes = f.ring.Held()
	s.HeldCommits, _ = f.producer.Held()
	s.LastSeq, s.OutdatedSeq = f.ring.Numbers()
	if f.upstream != nil {
		upstreamStats(s, f.upstream)
	}
	return s
}
