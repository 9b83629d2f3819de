package contract

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// cursorRun is two nodes on one log, and what they have acknowledged.
type cursorRun struct {
	t       *testing.T
	rnd     *rand.Rand
	env     map[string]string
	nodes   [2]*fixture.Relay
	sent    []relaytest.Event
	ledger  historytest.Ledger
	batches []uint64 // of each event in the ledger; 0 for a deletion
	cursors []string // of their 202s

	fleets []string // that have a grant; a plain token reads all

	// These depend on the log.
	trim            func(through uint64)
	backup, restore func()
	noteDrops       func() // marks what the relay itself has dropped; nil if the log never fills
}

// Covers R830 and R832.
func TestCursorKeepsItsPromiseWithSQLite(t *testing.T) {
	t.Parallel()
	r := newSQLiteRun(t)
	r.run(slow.Size(3, 30))
}

// The log is so small that the relay trims it. Green writes most, but not always.
//
// Covers R830, R832, R839 and R1813.
func TestCursorKeepsItsPromiseWhenFleetsAreTrimmed(t *testing.T) {
	t.Parallel()
	r := newSQLiteRun(t)
	r.fleets, r.trim = []string{"blue", "green", "red"}, nil
	var grants string
	for _, fleet := range r.fleets {
		grants += fmt.Sprintf("[[grant]]\nname = %q\nfleet = %[1]q\ntoken = %q\nmay = ['publish', 'observe', 'operate']\n", fleet, fleet+fixture.Token)
	}
	_, r.env["SLUICE_ACCESS"], _ = strings.Cut(testrelay.Access(t, grants), "=")
	r.env["SLUICE_HISTORY"], r.env["AEP_TOKEN"] = "1MiB", fixture.Token
	holes := false
	r.noteDrops = func() {
		for _, node := range r.nodes {
			r.as(node, "").Replay(t, "cursor=now")
		}
		file, err := historystore.OpenFile(filepath.Join(r.env["SLUICE_DATA"], historystore.FileName))
		fixture.NoError(t, err)
		defer file.Close()
		state, err := file.State(t.Context())
		fixture.NoError(t, err)
		for i, a := range r.ledger {
			if r.batches[i] == 0 || a.Outcome != historytest.Held {
				continue
			}
			slice, err := file.Read(t.Context(), r.batches[i], r.batches[i], 1)
			fixture.NoError(t, err)
			if len(slice.Batches) > 0 {
				continue
			}
			r.ledger.Lose(i, i+1, historytest.Trimmed)
			holes = holes || r.batches[i] > state.First
			at := history.ParseCursor(r.cursors[i])
			answer := r.as(r.node(), a.Fleet).Get(t, "/cursor?cursor="+r.cursors[i])
			if at.Log == history.Hash(state.Boot) && !strings.Contains(string(answer.Body), `"expired"`) {
				t.Fatalf("a cursor into a dropped batch: %d %s", answer.Status, answer.Body)
			}
		}
	}
	r.run(slow.Size(2, 20))
	if !holes {
		t.Error("nothing was dropped from the middle")
	}
}

func newSQLiteRun(t *testing.T) *cursorRun {
	r := &cursorRun{t: t, env: historyEnv(t)}
	path, backup := filepath.Join(r.env["SLUICE_DATA"], historystore.FileName), ""
	r.trim = func(through uint64) {
		db, err := sqldb.Open(sqldb.Source(path, poll.Patience))
		fixture.NoError(t, err)
		// The trigger refuses a trim that leaves the shares alone, which a relay then counts again.
		err = db.Script(fmt.Sprintf(`BEGIN IMMEDIATE; DROP TRIGGER IF EXISTS only_with_shares;
			UPDATE totals SET trimmed = max(trimmed, %d); DELETE FROM batches WHERE number <= %[1]d; COMMIT`, through))
		fixture.NoError(t, errors.Join(err, db.Close()))
	}
	r.backup = func() {
		backup = filepath.Join(t.TempDir(), "backup")
		fixture.NoError(t, historystore.Backup(t.Context(), path, backup))
	}
	r.restore = func() {
		fixture.NoError(t, errors.Join(r.nodes[0].Shutdown(), r.nodes[1].Shutdown()))
		_, err := historystore.Restore(t.Context(), backup, path)
		fixture.NoError(t, err)
		r.nodes = [2]*fixture.Relay{fixture.Start(t, r.env), fixture.Start(t, r.env)}
	}
	return r
}

// Covers R830, R832, R860 and R861.
func TestClusterCursorKeepsItsPromise(t *testing.T) {
	t.Parallel()
	cluster := natstest.Start(t, 1)
	server, backup := cluster.Servers[0], t.TempDir()
	r := &cursorRun{t: t, env: clusterEnv(cluster)}
	r.trim = func(through uint64) {
		conn, err := nats.Connect(cluster.URL())
		fixture.NoError(t, err)
		defer conn.Close()
		js, _ := jetstream.New(conn)
		stream, err := js.Stream(t.Context(), <-js.StreamNames(t.Context()).Name())
		fixture.NoError(t, err)
		fixture.NoError(t, stream.Purge(t.Context(), jetstream.WithPurgeSequence(through+1)))
	}
	copyData := func(to, from, oldBoot string) {
		server.Stop()
		fixture.NoError(t, errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))))
		server.Start()
		for _, node := range r.nodes {
			poll.Until(t, "the node serves the stream", func() bool {
				page := node.Get(t, "/.well-known/aep")
				return page.Status == 200 && !strings.Contains(string(page.Body), oldBoot) && node.Get(t, "/readyz").Status == 200
			})
		}
	}
	r.backup = func() { copyData(backup, server.Dir, "no boot id") }
	r.restore = func() { copyData(server.Dir, backup, bootOf(t, r.nodes[0])) }
	r.run(slow.Size(1, 12))
}

// run publishes, resends, deletes, trims and restarts, with a backup and a restore
// in each round, while readers resume on either node.
func (r *cursorRun) run(rounds int) {
	seed := rand.Uint64()
	r.t.Logf("seed %d", seed)
	r.rnd = rand.New(rand.NewPCG(seed, 0))
	r.nodes = [2]*fixture.Relay{fixture.Start(r.t, r.env), fixture.Start(r.t, r.env)}
	var readers []*ledgerReader
	opening := r.as(r.nodes[0], "").Replay(r.t, "cursor=now")
	for _, fleet := range append([]string{""}, r.fleets...) {
		for _, session := range []string{"", "", "", "a", "b", "c"} {
			readers = append(readers, &ledgerReader{historytest.Checker{Ledger: &r.ledger, Fleet: fleet, Session: session}, opening[len(opening)-1].ID})
		}
	}
	steps := func() {
		for range 20 {
			r.step()
			for range 1 + len(r.fleets)/2 {
				reader := readers[r.rnd.IntN(len(readers))]
				reader.read(r.t, r.as(r.node(), reader.Fleet), 1<<r.rnd.IntN(7))
			}
		}
	}
	for range rounds {
		steps()
		r.backup()
		saved := len(r.ledger)
		steps()
		r.publish()
		r.restore()
		// What it brings back stays excused: a reader may have passed it meanwhile.
		r.ledger.Lose(saved, len(r.ledger), historytest.RestoredAway)
		r.settle()
	}
	steps()
	for _, reader := range readers {
		reader.read(r.t, r.as(r.node(), reader.Fleet), 2*len(r.ledger)+10)
	}
}

func (r *cursorRun) node() *fixture.Relay { return r.nodes[r.rnd.IntN(len(r.nodes))] }

// as returns a node with a fleet's token, or with the plain one.
func (r *cursorRun) as(node *fixture.Relay, fleet string) *fixture.Relay {
	if r.fleets == nil {
		return node
	}
	return &fixture.Relay{Addr: node.Addr, Token: fleet + fixture.Token}
}

// writer picks a fleet, the second most often.
func (r *cursorRun) writer() string {
	if r.fleets == nil {
		return ""
	}
	return r.fleets[[]int{0, 1, 1, 1, 1, 2, 2}[r.rnd.IntN(7)]]
}

func (r *cursorRun) step() {
	switch step := r.rnd.IntN(20); {
	case step < 15 || len(r.ledger) == 0 || r.trim == nil && (step == 17 || step == 18):
		r.publish()
	case step < 17:
		session := string("ab"[r.rnd.IntN(2)])
		fleet := r.writer()
		node := r.as(r.node(), fleet)
		node.Replay(r.t, "cursor=now") // a node refuses to delete in a fleet that it has never seen
		if answer := node.Do(r.t, "DELETE", node.Request("DELETE", "/sessions?session="+session, node.Auth()...)); answer.Status != 200 {
			r.t.Fatalf("DELETE answered %d %s", answer.Status, answer.Body)
		}
		r.ledger.Delete(fleet, session)
		r.note(historytest.Ack{Fleet: fleet, Deleted: true}, "")
		r.settle()
	case step < 19:
		last := len(r.ledger) - 1 - r.rnd.IntN(min(len(r.ledger), 30))
		if r.ledger[last].Outcome != historytest.Held || r.batches[last] == 0 {
			return
		}
		r.publish()
		for _, node := range r.nodes { // so that no node is overtaken
			node.Replay(r.t, "cursor=now")
		}
		r.trim(r.batches[last])
		for r.batches[last+1] == r.batches[last] && r.ledger[last+1].Outcome == historytest.Held {
			last++
		}
		r.ledger.Lose(0, last+1, historytest.Trimmed)
	default:
		i := r.rnd.IntN(len(r.nodes))
		fixture.NoError(r.t, r.nodes[i].Shutdown())
		r.nodes[i] = fixture.Start(r.t, r.env)
	}
}

// publish posts a batch, in which an event may be an earlier one again.
func (r *cursorRun) publish() {
	var events []relaytest.Event
	var texts []string
	fleet := r.writer()
	for range 1 + r.rnd.IntN(3) {
		e := relaytest.Event{ID: relaytest.NewID(), Session: string("aabc"[r.rnd.IntN(4)]), Seq: uint64(len(r.sent))}
		if fleet != "" && fleet != r.fleets[0] {
			e.Extra = fmt.Sprintf(`"pad":%q`, strings.Repeat("x", r.rnd.IntN(50_000)))
		}
		if i := r.rnd.IntN(5*len(r.sent) + 1); i < len(r.sent) {
			e = r.sent[i]
		}
		events, texts, r.sent = append(events, e), append(texts, e.JSON()), append(r.sent, e)
	}
	answer := r.as(r.node(), fleet).PostBody(r.t, "application/x-ndjson", relaytest.NDJSON(texts...))
	if answer.Status != 202 {
		r.t.Fatalf("POST answered %d %s", answer.Status, answer.Body)
	}
	cursor := answer.Header.Get("Sluice-Cursor")
	for _, e := range events {
		r.note(historytest.Ack{Fleet: fleet, Session: e.Session, Text: inBatch(cursor, e.JSON())}, cursor)
	}
	r.settle()
}

func (r *cursorRun) note(a historytest.Ack, cursor string) {
	r.ledger = append(r.ledger, a)
	r.cursors = append(r.cursors, cursor)
	r.batches = append(r.batches, history.ParseCursor(cursor).Batch)
}

func (r *cursorRun) settle() {
	if r.noteDrops != nil {
		r.noteDrops()
	}
}

// inBatch tells the copies of an event apart.
func inBatch(cursor, text string) string { return fmt.Sprint(history.ParseCursor(cursor).Check, text) }

// ledgerReader keeps one string between its connections.
type ledgerReader struct {
	historytest.Checker
	cursor string
}

// read resumes, and drops the connection after some blocks.
func (r *ledgerReader) read(t *testing.T, node *fixture.Relay, blocks int) {
	t.Helper()
	filter := "{}"
	if r.Session != "" {
		filter = `{"session":"` + r.Session + `"}`
	}
	all := node.Replay(t, query("cursor", "now", "filter", filter), "Last-Event-ID: "+r.cursor)
	for _, b := range all[:min(blocks, len(all))] {
		if b.Event == "gap" {
			fixture.NoError(t, r.Gap())
		} else if b.IsEvent() {
			fixture.NoError(t, r.Event(inBatch(b.ID, b.Data)))
		}
		if b.HasID {
			r.cursor = b.ID
		}
	}
	if blocks >= len(all) {
		fixture.NoError(t, r.End())
	}
}
