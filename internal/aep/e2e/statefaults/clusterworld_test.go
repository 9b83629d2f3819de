package statefaults

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	logStream    = "sluice"
	logSubject   = "sluice.sluice.log"
	kindHeader   = "Sluice-Kind"
	restHeader   = "Sluice-Rest"
	bucketName   = "sluice_usage"
	bucketStream = "KV_" + bucketName
)

// site is a cluster's world, with an operator who handles its NATS server, and the sum of
// the tokens that its first fleet has used.
type site struct {
	*world
	server *natstest.Server
	js     jetstream.JetStream
	tokens int
	spends int
}

// newSite starts a NATS server. permissions are those of the relays' user.
func newSite(t *testing.T, permissions string) *site {
	c := natstest.Start(t, 1, "authorization {users: [{user: operator, password: p}, {user: relay, password: p, "+permissions+"}]}")
	conn, err := nats.Connect(c.URL(), nats.UserInfo("operator", "p"), nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))
	must(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	must(t, err)
	w := newWorld(t, "SLUICE_DATA="+t.TempDir(), "SLUICE_CLUSTER="+c.URL(), "SLUICE_CLUSTER_USER=relay", "SLUICE_CLUSTER_PASSWORD=p")
	return &site{world: w, server: c.Servers[0], js: js}
}

// spender is a session whose adapter keeps what it has sent.
type spender struct {
	session string
	events  []string
}

// report returns a session's next event. Each amount is another power of two, so that a
// wrong total shows which one is missing or counted twice.
func (s *site) report(who *spender, at time.Time) (text string, tokens int) {
	tokens = 1 << s.spends
	s.spends++
	s.tokens += tokens
	s.note("%s spends %d", who.session, tokens)
	text = relaytest.Event{
		Type: "x.sluice.usage.reported", Time: at.UTC().Format(time.RFC3339Nano), Session: who.session, Seq: uint64(len(who.events)),
		Data: fmt.Sprintf(`{"gen_ai.usage.input_tokens":%d}`, tokens),
	}.JSON()
	who.events = append(who.events, text)
	return text, tokens
}

// spend publishes usage through a node.
func (s *site) spend(n *node, who *spender) (tokens int) {
	s.t.Helper()
	text, tokens := s.report(who, time.Now())
	n.do(fleets[0], "POST", "/events", "application/json", text)
	return tokens
}

// storeAt appends usage to the stream as a node would have done at an earlier time.
func (s *site) storeAt(who *spender, at time.Time) (tokens int) {
	s.t.Helper()
	text, tokens := s.report(who, at)
	m := &nats.Msg{Subject: logSubject, Header: nats.Header{kindHeader: {"durable"}}}
	synctest.Test(s.t, func(*testing.T) { // Pack reads the clock
		time.Sleep(time.Until(at))
		m.Data = history.Pack([]history.Record{{Fleet: fleets[0], Session: who.session, Text: []byte(text)}}).Data
	})
	_, err := s.js.PublishMsg(s.t.Context(), m)
	must(s.t, err)
	return tokens
}

// resend sends all of a session's events again, as an adapter does when the boot id changes.
func (s *site) resend(n *node, who *spender) {
	s.t.Helper()
	s.note("%s resends to %s", who.session, n.Addr)
	n.do(fleets[0], "POST", "/events", "application/x-ndjson", relaytest.NDJSON(who.events...))
}

// expectTokens checks that nodes have the whole totals once they have read the log.
func (s *site) expectTokens(nodes ...*node) {
	s.t.Helper()
	for _, n := range nodes {
		if got := n.totals(fleets[0]).Total.Input; got != s.tokens {
			s.t.Fatalf("%s has %d tokens (%[2]b), want %d (%[3]b)", n.Addr, got, s.tokens)
		}
	}
}

// awaitTokens is expectTokens for nodes that must first hear from another.
func (s *site) awaitTokens(nodes ...*node) {
	s.t.Helper()
	for _, n := range nodes {
		poll.Within(poll.Patience, func() bool { return n.totals(fleets[0]).Total.Input >= s.tokens })
	}
	s.expectTokens(nodes...)
}

func (s *site) stopAll() {
	for _, n := range slices.Clone(s.nodes) {
		s.stop(n)
	}
}

// restart replaces a node with one of the same version.
func (s *site) restart(n *node) *node {
	s.stop(n)
	return s.start(n.program)
}

// startWith starts this version with one more setting.
func (s *site) startWith(setting string) *node {
	before := s.settings
	defer func() { s.settings = before }()
	s.settings = append(slices.Clone(before), setting)
	s.note("with %s", setting)
	return s.start(current)
}

func (s *site) stream(name string) (stream jetstream.Stream) {
	s.t.Helper()
	poll.NoError(s.t, func() (err error) {
		stream, err = s.js.Stream(s.t.Context(), name)
		return err
	})
	return stream
}

// pause stops the nodes for longer than the stream's age, which it shortens meanwhile.
func (s *site) pause() {
	s.t.Helper()
	s.stopAll()
	s.note("the stream expires")
	config := s.stream(logStream).CachedInfo().Config
	short := config
	short.MaxAge, short.Duplicates = 100*time.Millisecond, 100*time.Millisecond
	_, err := s.js.UpdateStream(s.t.Context(), short)
	must(s.t, err)
	poll.Until(s.t, "an empty stream", func() bool { return s.stream(logStream).CachedInfo().State.Msgs == 0 })
	_, err = s.js.UpdateStream(s.t.Context(), config)
	must(s.t, err)
}

// turnOver fills the stream until it has dropped all that it has now.
func (s *site) turnOver() {
	s.t.Helper()
	last := s.stream(logStream).CachedInfo().State.LastSeq
	for s.stream(logStream).CachedInfo().State.FirstSeq <= last {
		s.fill(logBytes / 4)
	}
}

// awaitCheckpoint makes a save due, and waits until a node has stored one.
func (s *site) awaitCheckpoint() {
	s.t.Helper()
	stream := s.stream(logStream)
	next := stream.CachedInfo().State.LastSeq + 1
	s.fill(logBytes / 4)
	poll.Until(s.t, "a checkpoint", func() bool {
		for {
			m, err := stream.GetMsg(s.t.Context(), next, jetstream.WithGetMsgSubject(logSubject))
			if err != nil {
				return false
			}
			if m.Header.Get(kindHeader) == "checkpoint" {
				return true
			}
			next = m.Sequence + 1
		}
	})
}

func (s *site) deleteStream(name string) {
	s.t.Helper()
	s.note("delete the stream %s", name)
	must(s.t, s.js.DeleteStream(s.t.Context(), name))
}

// backUpStream returns a function that takes one stream back to its present state.
func (s *site) backUpStream(name string) (restore func()) {
	dir, backup := filepath.Join(s.server.Dir, "jetstream", "$G", "streams", name), s.t.TempDir()
	copyData := func(to, from string) {
		s.server.Stop()
		must(s.t, errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))))
		s.server.Start()
		s.stream(name)
	}
	s.note("back up the stream %s", name)
	copyData(backup, dir)
	return func() {
		s.note("restore the stream %s", name)
		copyData(dir, backup)
	}
}

// bucketKeys returns the keys that have a value.
func (s *site) bucketKeys() []string {
	s.t.Helper()
	s.stream(bucketStream)
	bucket, err := s.js.KeyValue(s.t.Context(), bucketName)
	must(s.t, err)
	keys, err := bucket.Keys(s.t.Context())
	if !errors.Is(err, jetstream.ErrNoKeysFound) {
		must(s.t, err)
	}
	return keys
}

// boot returns the node's boot id, or "" while it reads the log back.
func (n *node) boot() string {
	n.t.Helper()
	res, err := relaytest.Do(n.Addr, "GET", n.request(fleets[0], "GET", "/events", "text/plain", ""), poll.Patience)
	must(n.t, err)
	if res.Status != http.StatusOK {
		return ""
	}
	var about struct {
		Capabilities struct{ Experimental struct{ Boot string } }
	}
	must(n.t, json.Unmarshal(res.Body, &about))
	return about.Capabilities.Experimental.Boot
}

// awaitOtherBoot waits until the node serves another stream.
func (n *node) awaitOtherBoot(before string) {
	n.t.Helper()
	poll.Until(n.t, "another boot id", func() bool {
		boot := n.boot()
		return boot != "" && boot != before
	})
}
