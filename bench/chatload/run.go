package chatload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const method = "%d replies of %d tokens are each written at %d tokens a second, by %d Go clients, to a new relay with a SQLite history. " +
	"They begin evenly within %v. Each has its own session, and one reader on SSE without a delay. " +
	"The clients share the relay's machine. The first piece is timed from when its token is due until its reader has it. " +
	"If the end is late by seconds, the machine did not keep up. The time to fill 1 GiB follows from the stored bytes, at the full rate. " +
	"Figures are medians of %d rounds, in which the loads take turns."

// Options is the size of a run.
type Options struct {
	Rounds  int
	Replies int
	Tokens  int           // of each reply
	Ramp    time.Duration // within which the replies begin
}

// The sizes of a full run and of a smoke test.
var (
	Standard = Options{Rounds: 3, Replies: 1000, Tokens: 400, Ramp: 2 * time.Second}
	Quick    = Options{Rounds: 1, Replies: 8, Tokens: 15, Ramp: 20 * time.Millisecond}
)

// WithRounds returns o with n rounds.
func (o Options) WithRounds(n int) Options {
	o.Rounds = n
	return o
}

var loads = []struct {
	name string
	join time.Duration
}{
	{"joined for 100 ms", 100 * time.Millisecond},
	{"not joined", -1},
}

// result is what one round of one load has measured.
type result struct {
	first, end load.Histogram // how late each reader had its first piece, and the whole text
	pieces     int
	cpu        time.Duration

	storedBytes     int64 // as SLUICE_HISTORY counts them
	compressedBytes int64
}

// Run measures each load and writes the report to out.
func (o Options) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) error {
	sheet := &harness.Sheet{Progress: progress}
	results := make([][]*result, len(loads))
	for round := range o.Rounds {
		for i, l := range loads {
			sheet.Logf("round %d: %s", round+1, l.name)
			r, err := o.round(ctx, launch, l.join)
			if err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
			results[i] = append(results[i], r)
		}
	}
	for i, l := range loads {
		o.addRows(sheet, l.name, results[i])
	}
	return sheet.WriteReport(out, "Streamed replies", fmt.Sprintf(method, o.Replies, o.Tokens, tokensPerSecond, serverCount, o.Ramp, o.Rounds))
}

func (o Options) round(ctx context.Context, launch harness.Launcher, join time.Duration) (*result, error) {
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	relay, err := launch.Start("SLUICE_DATA="+dir, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "AEP_TOKEN="+relayToken)
	if err != nil {
		return nil, err
	}
	r, err := o.stream(ctx, relay, join)
	if err := errors.Join(err, relay.CloseChecked()); err != nil {
		return nil, err
	}
	db, err := sqldb.Open(sqldb.Source(filepath.Join(dir, historystore.FileName), time.Second))
	if err != nil {
		return nil, err
	}
	err = db.Row("SELECT sum(bytes), sum(length(parts)) FROM batches", nil, &r.storedBytes, &r.compressedBytes)
	return r, errors.Join(err, db.Close())
}

func (o Options) addRows(sheet *harness.Sheet, name string, rounds []*result) {
	median := func(figure func(*result) float64) float64 {
		var values []float64
		for _, r := range rounds {
			values = append(values, figure(r))
		}
		return harness.Median(values)
	}
	first := func(q float64) float64 {
		return median(func(r *result) float64 { return r.first.Quantile(q).Seconds() })
	}
	end := median(func(r *result) float64 { return r.end.Quantile(0.99).Seconds() })
	pieces := median(func(r *result) float64 { return float64(r.pieces) })
	cpu := median(func(r *result) float64 { return r.cpu.Seconds() })
	stored := median(func(r *result) float64 { return float64(r.storedBytes) })
	compressed := median(func(r *result) float64 { return float64(r.compressedBytes) })
	tokens := float64(o.Replies * o.Tokens)
	seconds := float64(o.Tokens) / tokensPerSecond

	sheet.Add(name, "time to the first piece: p50, p99", "%.1f, %.1f ms", first(0.5)*1e3, first(0.99)*1e3)
	sheet.Add(name, "the end is late by: p99", "%.1f ms", end*1e3)
	sheet.Add(name, "pieces of a reply", "%.0f", pieces/float64(o.Replies))
	sheet.Add(name, "the relay's CPU", "%.1f µs a token, or %.2f cores at the full rate", cpu*1e6/tokens, cpu/seconds)
	sheet.Add(name, "stored bytes for a token", "%.0f, or %.0f compressed", stored/tokens, compressed/tokens)
	sheet.Add(name, "time to fill 1 GiB", "%.0f s", (1<<30)/(stored/seconds))
}
