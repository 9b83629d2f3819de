package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/auth/signed"
)

const (
	herdPlainToken  = "plain-token-of-the-benchmark"
	herdLiveRate    = 200 // events per second
	herdEventBytes  = 300
	herdLiveSession = "s00000" // the only session of a template
	herdWarmup      = 20       // events
)

// TokenHerd measures how live consumers fare while a herd connects, once with a
// plain token and once with a distinct signed token for each connection.
type TokenHerd struct {
	Rounds, Herd, Live int
	// Window is how long latency is measured from the herd's arrival. It is the
	// same for both kinds of token, so that their percentiles are comparable.
	Window time.Duration
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardTokenHerd = TokenHerd{Rounds: 5, Herd: 10_000, Live: 100, Window: 6 * time.Second}
	QuickTokenHerd    = TokenHerd{Rounds: 1, Herd: 100, Live: 5, Window: 200 * time.Millisecond}
)

var (
	herdConnectedAfter = results.Measure{Name: "herd connected after", Unit: results.Nanos}
	herdRelayCPU       = results.Measure{Name: "CPU time", Unit: results.Nanos}
)

// Benchmark returns the benchmark "tokens". Each round has new relays, whose caches are empty.
func (h TokenHerd) Benchmark() (runner.Benchmark, error) {
	distinct, key, err := h.signedHerd()
	if err != nil {
		return runner.Benchmark{}, err
	}
	herds := map[string][]load.Class{"plain token": {tokenClass(h.Herd, "idle", herdPlainToken)}, "signed tokens": distinct}
	relay := server.Sluice("AEP_TOKEN=" + herdPlainToken)
	relay.Prepare = func(_ context.Context, s *server.Server) ([]string, error) {
		access := filepath.Join(s.Dir, "access.toml")
		return []string{"SLUICE_ACCESS=" + access}, errors.Join(os.WriteFile(access+".pub", key, 0o600),
			os.WriteFile(access, fmt.Appendf(nil, "[[issuer]]\nkeys = %q\n", access+".pub"), 0o600))
	}
	return runner.Benchmark{
		Layout: results.Layout{
			Name: "tokens", Title: "A herd with signed tokens",
			Method: fmt.Sprintf("%d streams connect at once while %d live consumers receive %d events per second for %v.\n"+
				"The p99 is the live consumers'. Each signed token (Ed25519) is distinct.", h.Herd, h.Live, herdLiveRate, h.Window),
			Tables: []results.Table{{Ratios: []results.Measure{results.P99}, Against: results.Key{Server: "plain token"}}},
		},
		Rounds: h.Rounds,
		Loads: []runner.Load{{
			Name: "herd", Servers: []server.Spec{relay.Named("plain token"), relay.Named("signed tokens")},
			Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error { return h.measure(ctx, t, herds[t.Spec.Name]) }),
		}},
	}, nil
}

// signedHerd returns a class for each token, and the public key that verifies them.
func (h TokenHerd) signedHerd() (herd []load.Class, key []byte, _ error) {
	private, public, err := signed.GenerateKey()
	if err != nil {
		return nil, nil, err
	}
	signer, err := signed.NewSigner(private)
	if err != nil {
		return nil, nil, err
	}
	for i := range h.Herd {
		token, err := signer.Sign(signed.Claims{
			Subject: fmt.Sprint("user-", i), Fleet: auth.DefaultFleet, May: []string{"observe"}, Expires: time.Now().Add(24 * time.Hour),
		})
		if err != nil {
			return nil, nil, err
		}
		herd = append(herd, tokenClass(1, "idle", token))
	}
	return herd, public, nil
}

func tokenClass(count int, session, token string) load.Class {
	c := load.Class{Name: session, Count: count, Kind: load.SSE}
	sluiceTarget{}.consumer(&c, ask{kind: load.SSE, session: session})
	c.Request = withBearer(c.Request, token)
	return c
}

func withBearer(request []byte, token string) []byte {
	return bytes.Replace(request, []byte("\r\n"), []byte("\r\nAuthorization: Bearer "+token+"\r\n"), 1)
}

func (h TokenHerd) measure(ctx context.Context, t *runner.Trial, classes []load.Class) error {
	stopChecked(t)
	defer t.Profile("herd " + t.Spec.Name)()
	herd, err := load.New(load.Options{Addr: t.Server.Addr, AllAtOnce: true, Timeout: costTimeout})
	if err != nil {
		return err
	}
	defer herd.Close()
	var stats load.ConnectStats
	var p99 time.Duration
	cpu, err := t.Server.CPUDuring(func() (err error) {
		var arriving sync.WaitGroup
		var herdErr error
		p99, err = liveP99(ctx, t.Server.Addr, h.Live, h.Window, func(begin bool) {
			if begin {
				arriving.Go(func() { stats, herdErr = herd.Connect(ctx, classes) })
			}
		})
		arriving.Wait()
		return errors.Join(err, herdErr)
	})
	if err != nil {
		return err
	}
	if stats.Consumers != h.Herd {
		return fmt.Errorf("only %d of the herd connected", stats.Consumers)
	}
	t.Record("herd", results.P99.Time(p99), herdConnectedAfter.Time(stats.Wall), herdRelayCPU.Time(cpu))
	return nil
}

// liveP99 delivers events to new consumers at a steady rate, and returns their latency.
func liveP99(ctx context.Context, addr string, consumers int, window time.Duration, onMeasure func(begin bool)) (time.Duration, error) {
	events, err := newTemplate(herdEventBytes, 1)
	if err != nil {
		return 0, err
	}
	live, err := load.New(load.Options{Addr: addr})
	if err != nil {
		return 0, err
	}
	defer live.Close()
	if _, err := live.Connect(ctx, []load.Class{tokenClass(consumers, herdLiveSession, herdPlainToken)}); err != nil {
		return 0, err
	}
	publisher := sluiceTarget{}.publisher(events, false)
	publisher.Request = withBearer(publisher.Request, herdPlainToken)
	out, err := runChecked(ctx, live, load.Load{
		Publisher: publisher, Rate: herdLiveRate, Warmup: herdWarmup, OnMeasure: onMeasure,
		Events: herdWarmup + int(window.Seconds()*herdLiveRate),
	})
	if err != nil {
		return 0, err
	}
	return out.Latency.Quantile(0.99), nil
}
