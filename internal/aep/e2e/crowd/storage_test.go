package crowd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// storage is a kind of history, and what can happen to it.
type storage interface {
	open() history.Log
	// trim makes it drop old batches, and held returns a test of whether it has a batch now.
	trim(*model)
	held() func(batch uint64) bool
	damage(*model)
	// backUp returns what restores the backup.
	backUp(*model) (restore func())
}

// file is a history in SQLite, which the relays trim by themselves.
type file struct {
	t        testing.TB
	path     string
	maxBytes int64
}

func newFile(t testing.TB, maxBytes int64) *file {
	return &file{t, filepath.Join(t.TempDir(), historystore.FileName), maxBytes}
}

func (f *file) open() history.Log {
	log, err := historystore.Open(historystore.Config{
		Path: f.path, MaxBytes: f.maxBytes, NoSync: true, Readers: 2,
		PollInterval: 5 * time.Millisecond, UpkeepInterval: 50 * time.Millisecond,
	})
	must(f.t, err)
	return log
}

func (f *file) with(do func(*sqldb.Conn) error) {
	c, err := sqldb.Open(sqldb.Source(f.path, patience))
	must(f.t, err)
	must(f.t, errors.Join(do(c), c.Close()))
}

// trim lets one fleet write much, so that it loses batches from the middle of the log.
func (f *file) trim(m *model) {
	fleet := pick(m.rnd, fleets)
	for range 8 {
		m.post(fleet, 150)
	}
}

func (f *file) held() func(uint64) bool {
	var list []byte
	f.with(func(c *sqldb.Conn) error { return c.Row("SELECT json_group_array(number) FROM batches", nil, &list) })
	var numbers []uint64
	must(f.t, json.Unmarshal(list, &numbers))
	return func(batch uint64) bool { return slices.Contains(numbers, batch) }
}

// damage overwrites a row. A relay may still deliver a good copy that it has in memory.
func (f *file) damage(m *model) {
	batch := m.recentBatch()
	f.with(func(c *sqldb.Conn) error {
		return c.Exec("UPDATE batches SET parts = zeroblob(length(parts)) WHERE number = ?", batch)
	})
	for i := range m.log {
		if rec := &m.log[i]; rec.batch == batch {
			rec.lost, rec.anyFleet = true, true
		}
	}
}

func (f *file) backUp(m *model) func() {
	backup := filepath.Join(f.t.TempDir(), "backup")
	must(f.t, historystore.Backup(f.t.Context(), f.path, backup))
	return func() {
		for _, n := range m.nodes {
			n.stop()
		}
		_, err := historystore.Restore(f.t.Context(), backup, f.path)
		must(f.t, err)
		for i := range m.nodes {
			m.start(i)
		}
	}
}

// natsStream is the history of a cluster.
type natsStream struct {
	t       testing.TB
	servers *natstest.Cluster
	purged  uint64 // up to this number
}

func newStream(t testing.TB) *natsStream { return &natsStream{t: t, servers: natstest.Start(t, 1)} }

func (s *natsStream) open() history.Log {
	log, err := cluster.Open(s.t.Context(), cluster.Config{URL: s.servers.URL()})
	must(s.t, err)
	return log
}

func (s *natsStream) trim(m *model) {
	s.purged = max(s.purged, m.recentBatch())
	m.publish()
	m.nodes.sync() // so that no node is overtaken
	conn, err := nats.Connect(s.servers.URL())
	must(s.t, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	must(s.t, err)
	stream, err := js.Stream(s.t.Context(), "sluice")
	must(s.t, err)
	must(s.t, stream.Purge(s.t.Context(), jetstream.WithPurgeSequence(s.purged+1)))
	for i := range m.log {
		if rec := &m.log[i]; rec.batch <= s.purged {
			rec.anyFleet = true
		}
	}
}

func (s *natsStream) held() func(uint64) bool {
	return func(batch uint64) bool { return batch > s.purged }
}

// damage appends a batch that cannot be read, because a stream's messages cannot be changed.
func (s *natsStream) damage(m *model) {
	group := history.Pack([]history.Record{{Kind: history.KindEvent, Fleet: "blue", Session: "s", Text: []byte("{}")}})
	group.Data[len(group.Data)-1]++
	log := s.open()
	_, err := log.Append(s.t.Context(), relaytest.NewID(), []history.Group{group})
	must(s.t, errors.Join(err, log.Close()))
	m.log = append(m.log, record{lost: true, anyFleet: true})
}

// backUp copies the server's files. The nodes keep running, so a restore meets their caches.
func (s *natsStream) backUp(m *model) func() {
	server, backup := s.servers.Servers[0], s.t.TempDir()
	copyFiles := func(to, from string) {
		server.Stop()
		must(s.t, errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))))
		server.Start()
	}
	copyFiles(backup, server.Dir)
	m.nodes.sync()
	purged := s.purged
	return func() {
		boot := m.nodes[0].Store.Boot()
		copyFiles(server.Dir, backup)
		s.purged = purged
		for _, n := range m.nodes {
			m.nodes.await("a node to notice the restore", func() bool { return n.Store.Boot() != boot })
		}
		m.nodes.sync()
	}
}
