package relay

import (
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// AEPWSFile is the name of the aepws event log in the data directory.
const AEPWSFile = "aepws.db"

type aepwsParts struct {
	surface *aepwsserver.Surface
	log     *aepwsstore.Log
}

// openAEPWS creates the aepws surface, if enabled. An unsafe configuration is a
// startup error if SLUICE_SURFACES names the surface; otherwise the surface is
// skipped. An unreadable log is always an error, because numbers would repeat.
func (r *Relay) openAEPWS() error {
	c := &r.cfg
	if !c.Serves(config.SurfaceAEPWS) {
		return nil
	}
	if err := c.CheckAEPWS(); err != nil {
		if c.Named {
			return err
		}
		r.log.Warn("the aep-0.1 binding is not served", "reason", err)
		return nil
	}
	tokens, guard, err := r.aepwsAccess()
	if err != nil {
		return err
	}
	parts := aepwsserver.Parts{Log: r.log, Tokens: tokens, Guard: guard, DefaultFleetOnly: c.AEPWSToken.IsSet()}
	p := &aepwsParts{}
	path := filepath.Join(c.Data, AEPWSFile)
	log, err := aepwsstore.New(aepwsstore.Config{
		Path: path, OnStore: raiseMaxProcs,
		MaxEvents: c.AEPWS.RetentionEvents, MaxAge: c.AEPWS.RetentionAge, MaxBytes: c.AEPWS.RetentionBytes,
		Committed:         func(batch []aepwsstore.Stored) { p.surface.Committed(batch) },
		Skipped:           func(last int64) { p.surface.Skipped(last) },
		ForeignDeadLetter: func(d aepwsstore.DeadLetter) { p.surface.ForeignDeadLetter(d) },
	})
	if err != nil {
		return err
	}
	parts.Events, p.log = log, log
	if p.surface, err = aepwsserver.New(c.AEPWS, parts); err != nil {
		_ = log.Close() // nothing was stored
		return err
	}
	if s := log.Stats(); s.Opened {
		r.log.Info("event log opened", "path", path, "events", s.Log.Events, "newest", s.Log.Newest)
	}
	r.aepws = p
	return nil
}

// aepwsAccess returns the tokens that aepws accepts or, if it requires none,
// its Host and Origin guard (B7, B8).
func (r *Relay) aepwsAccess() (*auth.Auth, *auth.Guard, error) {
	c := &r.cfg
	switch {
	case c.AEPWSToken.IsSet():
		return auth.New(c.AEPWSToken.Reveal()), nil, nil
	case c.HasToken() && !c.AEPWS.AllowOpen:
		return r.auth, nil, nil
	case c.HasToken() || !c.Loopback():
		r.log.Warn("the aep-0.1 binding is open without a token", "path", c.AEPWS.Path, "setting", config.EnvAEPWSOpen)
	}
	guard, err := auth.NewGuard(c.Origins, c.AnyOrigin, c.HostCheck())
	return nil, guard, err
}

// aepwsReady returns why the aepws log cannot be written, or nil. It does not
// block.
func (r *Relay) aepwsReady() error {
	if r.aepws == nil {
		return nil
	}
	return r.aepws.log.Failure()
}

// sealAEPWS stops publishing. The loops send the remaining replies and close
// the aepws sessions.
func (r *Relay) sealAEPWS() {
	if r.aepws != nil {
		r.aepws.surface.Seal()
	}
}

// closeAEPWS closes the log, after all publishing and reading has stopped.
func (r *Relay) closeAEPWS() error {
	if r.aepws == nil {
		return nil
	}
	return r.aepws.log.Close()
}

// aepwsStats returns nil if the surface is off.
func (r *Relay) aepwsStats() *admin.AEPWSStats {
	if r.aepws == nil {
		return nil
	}
	c, st := r.aepws.surface.Counters(), r.aepws.log.Stats()
	d := &c.Deliveries
	return &admin.AEPWSStats{
		Connected: c.Connected, Refused: c.Refused, Records: c.Records,
		Published: c.Published, Acknowledged: c.Acknowledged, Rejected: c.Rejected, Discarded: c.Discarded,
		Stalled: c.Stalled, Held: c.Held,
		Connections: c.Connections, Sessions: c.Sessions, Pending: c.Pending, BusyBytes: c.BusyBytes,
		Stored: st.Events, StoredBytes: st.EventBytes, Duplicates: st.Duplicates, Conflicts: st.Conflicts,
		Commits: st.Groups, CommitRequests: st.Requests, CommitTime: st.CommitTime, LongestCommit: st.MaxCommit,
		Evicted: st.Evicted, DeadLetters: st.DeadLetters, Busy: st.Busy, Failed: st.Failed,
		QueuedWrites: st.QueueCount, QueuedBytes: st.QueueBytes,
		KeptEvents: st.Log.Events, KeptBytes: st.Log.Bytes, FileBytes: st.FileBytes, WALBytes: st.WALBytes,
		Newest: st.Log.Newest, EvictedSeq: st.Log.Evicted,
		Created: d.Created, Delivered: d.Delivered, Replayed: d.Replayed, Redelivered: d.Redelivered,
		Dropped: d.Dropped, TooSlow: d.TooSlow, LogFailed: d.Failed, Pages: d.Pages, LettersSkipped: d.LettersSkipped, LettersUndelivered: d.LettersUndelivered,
		Subscriptions: d.Subscriptions,
	}
}
