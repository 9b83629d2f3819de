package chatload

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const method = "%d replies of %d tokens are each written at %d tokens a second, by %d Go clients, to a new relay with a SQLite history. " +
	"They begin evenly within %v. Each has its own session, and one reader on SSE without a delay. " +
	"The clients share the relay's machine."

var (
	firstP50        = results.Measure{Name: "first piece, p50", Unit: results.Nanos}
	firstP99        = results.Measure{Name: "first piece, p99", Unit: results.Nanos}
	endP99          = results.Measure{Name: "end, p99", Unit: results.Nanos}
	pieces          = results.Measure{Name: "pieces per reply", Unit: results.Count}
	tokenCPU        = results.Measure{Name: "CPU per token", Unit: results.Nanos}
	storedBytes     = results.Measure{Name: "stored per token", Unit: results.Bytes} // as SLUICE_HISTORY counts
	compressedBytes = results.Measure{Name: "compressed", Unit: results.Bytes}
	timeToFill      = results.Measure{Name: "time to fill 1 GiB", Unit: results.Nanos}
)

var tables = []results.Table{{
	Title:    "Latency",
	Note:     "A piece is timed from when its token is due until its reader has it. If the end is late by seconds, the machine did not keep up.",
	Measures: []results.Measure{firstP50, firstP99, endP99, pieces},
}, {
	Title:    "The relay's cost",
	Note:     "The cores and the time to fill 1 GiB are for the full rate.",
	Measures: []results.Measure{tokenCPU, results.Cores, storedBytes, compressedBytes, timeToFill},
}}

// Options is the size of a run.
type Options struct {
	Rounds  int
	Replies int
	Tokens  int           // of each reply
	Ramp    time.Duration // within which the replies begin

	// Packages, if set, adds the JavaScript client of the current directory's
	// checkout. It is the directory in which npm has installed both formats' libraries.
	Packages    string
	NodeReplies int
	BaseTree    string // a second checkout, whose chat for the AI SDK is measured too
}

// The sizes of a full run and of a smoke test.
var (
	Standard = Options{Rounds: 3, Replies: 1000, Tokens: 400, Ramp: 2 * time.Second, NodeReplies: 50}
	Quick    = Options{Rounds: 1, Replies: 8, Tokens: 15, Ramp: 20 * time.Millisecond, NodeReplies: 2}
)

var loads = []struct {
	name string
	join time.Duration
}{
	{"joined for 100 ms", 100 * time.Millisecond},
	{"not joined", -1},
}

// Benchmark returns the benchmark. Each round of each load gets a new relay.
func (o Options) Benchmark() runner.Benchmark {
	b := runner.Benchmark{Rounds: o.Rounds, Layout: results.Layout{
		Name: "chat", Title: "Streamed replies", Tables: tables,
		Method: fmt.Sprintf(method, o.Replies, o.Tokens, tokensPerSecond, serverCount, o.Ramp),
	}}
	relay := server.Sluice("SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "AEP_TOKEN="+relayToken)
	for _, l := range loads {
		play := func(ctx context.Context, t *runner.Trial) error { return o.round(ctx, t, l.name, l.join) }
		b.Loads = append(b.Loads, runner.Load{Name: l.name, Servers: []server.Spec{relay}, Open: runner.EachRound(play)})
	}
	if o.Packages != "" {
		o.addFormats(&b, relay)
	}
	return b
}

// round streams the replies, and then stops the relay to read its history.
func (o Options) round(ctx context.Context, t *runner.Trial, name string, join time.Duration) error {
	values, err := o.stream(ctx, t, name, join)
	if err != nil {
		return err
	}
	if err := t.Server.StopChecked(); err != nil {
		return err
	}
	db, err := sqldb.Open(sqldb.Source(filepath.Join(t.Server.Setting("SLUICE_DATA"), historystore.FileName), time.Second))
	if err != nil {
		return err
	}
	var stored, compressed int64
	err = db.Row("SELECT sum(bytes), sum(length(parts)) FROM batches", nil, &stored, &compressed)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	tokens := float64(o.Replies * o.Tokens)
	t.Record(name, append(values, storedBytes.Of(float64(stored)/tokens), compressedBytes.Of(float64(compressed)/tokens),
		timeToFill.Of((1<<30)/float64(stored)*float64(o.length())))...)
	return nil
}

// length returns how long it takes to write one reply.
func (o Options) length() time.Duration {
	return time.Duration(o.Tokens) * time.Second / tokensPerSecond
}
