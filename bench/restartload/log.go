package restartload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	requestTimeout = time.Minute
	// NoSync is the setting with which a log is filled quickly.
	NoSync = "SLUICE_HISTORY_SYNC=off"
)

// Log is a data directory with a SQLite history, which outlives the relays that run on it.
type Log struct {
	Dir   string
	Bytes int64 // SLUICE_HISTORY
}

// Directory returns kept, or a temporary directory if that is empty. remove removes only the latter.
func Directory(kept string) (dir string, remove func(), err error) {
	if kept != "" {
		return kept, func() {}, nil
	}
	dir, err = os.MkdirTemp("", "sluicebench")
	return dir, func() { _ = os.RemoveAll(dir) }, err
}

// Exists reports whether the log's directory exists.
func (l Log) Exists() bool {
	_, err := os.Stat(l.Dir)
	return err == nil
}

// Relay returns the relay on the log, with those variables.
func (l Log) Relay(env ...string) server.Spec {
	return server.Sluice(append(env, "SLUICE_DATA="+l.Dir, "SLUICE_HISTORY="+units.FormatSize(l.Bytes))...)
}

// Base returns a relay's spec with an earlier build in its place.
func Base(relay server.Spec, path string) server.Spec {
	base := relay.Named("base")
	base.Program = server.Relay(path)
	return base
}

// WhenFull returns a spec that refuses to start unless its log has been filled.
func WhenFull(spec server.Spec, full func() bool) server.Spec {
	spec.Prepare = func(context.Context, *server.Server) ([]string, error) {
		if !full() {
			return nil, errors.New("the log was not filled")
		}
		return nil, nil
	}
	return spec
}

// AwaitReady waits until a relay has recovered its log, and returns its CPU time until then.
func AwaitReady(ctx context.Context, s *server.Server) (time.Duration, error) {
	for {
		res, err := relaytest.Get(s.Addr, "/readyz", requestTimeout)
		if err == nil && res.Status == http.StatusOK {
			return s.CPUTime()
		}
		if err := errors.Join(err, s.CheckLog(), client.Pause(ctx, 10*time.Millisecond)); err != nil {
			return 0, err
		}
	}
}

// Start starts a stopped relay again, and then acts as AwaitReady.
func Start(ctx context.Context, s *server.Server) (time.Duration, error) {
	if err := s.StartAgain(ctx); err != nil {
		return 0, err
	}
	return AwaitReady(ctx, s)
}

// Starts returns a load whose relays take turns to start, so that only one runs at a time. play
// finds its relay ready, after that much CPU time, and must leave it running.
func Starts(name string, relays []server.Spec, play func(ctx context.Context, t *runner.Trial, cpu time.Duration) error) runner.Load {
	return runner.Load{
		Name: name, Servers: relays, Keep: runner.Always,
		Open: func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
			_, err := AwaitReady(ctx, t.Server)
			return func(ctx context.Context) error {
				cpu, err := Start(ctx, t.Server)
				if err == nil {
					err = play(ctx, t, cpu)
				}
				return errors.Join(err, t.Server.StopChecked())
			}, errors.Join(err, t.Server.StopChecked())
		},
	}
}

// Post sends a request for each body, which has an event on each line, on that many connections.
func Post(ctx context.Context, s *server.Server, bodies [][]byte, conns int) (took time.Duration, _ error) {
	out, err := load.Ingest(ctx, load.IngestLoad{
		Addr: s.Addr, Conns: conns, Requests: len(bodies),
		Body: func(dst []byte, i int) []byte {
			dst = load.AppendPostHead(dst, bytes.Count(bodies[i], []byte("\n")), len(bodies[i]))
			return append(dst, bodies[i]...)
		},
	})
	if err == nil && out.Failed > 0 {
		err = fmt.Errorf("%d requests were refused", out.Failed)
	}
	return out.Wall, err
}
