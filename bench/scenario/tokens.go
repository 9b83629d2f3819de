package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/auth/signed"
)

const (
	herdPlainToken = "plain-token-of-the-benchmark"
	herdLiveRate   = 200 // events per second
	herdEventBytes = 300
	herdWarmup     = 20 // events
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

// WithRounds returns a copy of h that runs n times.
func (h TokenHerd) WithRounds(n int) TokenHerd {
	h.Rounds = n
	return h
}

// herdSide is one kind of token, with its figures by round in milliseconds.
type herdSide struct {
	name                string
	herd                []load.Class
	p99, connected, cpu []float64
}

// Run writes a Markdown report to out and logs each step to progress.
func (h TokenHerd) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) (err error) {
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	access := filepath.Join(dir, "access.toml")
	plain := &herdSide{name: "plain token", herd: []load.Class{tokenClass(h.Herd, "idle", herdPlainToken)}}
	distinct := &herdSide{name: "signed tokens"}
	if distinct.herd, err = h.signedHerd(access); err != nil {
		return err
	}
	sheet, sides := harness.Sheet{Progress: progress}, []*herdSide{plain, distinct}
	var ratios []float64
	for round := range h.Rounds {
		for i := range sides {
			side := sides[(round+i)%len(sides)]
			relay, err := launch.Start("AEP_TOKEN="+herdPlainToken, "SLUICE_ACCESS="+access) // with an empty cache
			if err != nil {
				return err
			}
			if err := errors.Join(h.measure(ctx, relay, side), relay.CloseChecked()); err != nil {
				return fmt.Errorf("%s: %w", side.name, err)
			}
			sheet.Logf("round %d, %s: p99 %.2f ms", round+1, side.name, side.p99[round])
		}
		ratios = append(ratios, distinct.p99[round]/plain.p99[round])
	}
	for _, side := range sides {
		sheet.Add(side.name, "live consumers' p99", "%.2f ms", harness.Median(side.p99))
		sheet.Add(side.name, "herd connected after", "%.0f ms", harness.Median(side.connected))
		sheet.Add(side.name, "relay's CPU time", "%.0f ms", harness.Median(side.cpu))
	}
	sheet.Add("signed / plain", "live consumers' p99", "%s", harness.Spread(ratios))
	return sheet.WriteReport(out, "A herd with signed tokens", fmt.Sprintf(
		"%d streams connect at once while %d consumers receive %d events per second for %v.\n"+
			"Each signed token (Ed25519) is distinct. Medians of %d rounds; client and relay share the machine.",
		h.Herd, h.Live, herdLiveRate, h.Window, h.Rounds))
}

// signedHerd writes an access file with its key, and returns a class per token.
func (h TokenHerd) signedHerd(access string) (herd []load.Class, err error) {
	private, public, err := signed.GenerateKey()
	if err != nil {
		return nil, err
	}
	signer, err := signed.NewSigner(private)
	if err != nil {
		return nil, err
	}
	for i := range h.Herd {
		token, err := signer.Sign(signed.Claims{
			Subject: fmt.Sprint("user-", i), Fleet: auth.DefaultFleet, May: []string{"observe"}, Expires: time.Now().Add(24 * time.Hour),
		})
		if err != nil {
			return nil, err
		}
		herd = append(herd, tokenClass(1, "idle", token))
	}
	return herd, errors.Join(os.WriteFile(access+".pub", public, 0o600),
		os.WriteFile(access, fmt.Appendf(nil, "[[issuer]]\nkeys = %q\n", access+".pub"), 0o600))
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

// measure adds one round to side.
func (h TokenHerd) measure(ctx context.Context, relay *harness.Relay, side *herdSide) error {
	herd, err := load.New(load.Options{Addr: relay.Addr, AllAtOnce: true, Timeout: loadTimeout})
	if err != nil {
		return err
	}
	defer herd.Close()
	var stats load.ConnectStats
	var outcome load.Outcome
	cpu, err := harness.CPUDuring(relay.PID(), func() (err error) {
		var arriving sync.WaitGroup
		var herdErr error
		outcome, err = h.runLive(ctx, relay.Addr, func(begin bool) {
			if begin {
				arriving.Go(func() { stats, herdErr = herd.Connect(ctx, side.herd) })
			}
		})
		arriving.Wait()
		return errors.Join(err, herdErr)
	})
	if err != nil {
		return err
	}
	if stats.Consumers != h.Herd || outcome.Lost+outcome.ConnsLost > 0 {
		return fmt.Errorf("%d of the herd connected; %d deliveries and %d live consumers were lost", stats.Consumers, outcome.Lost, outcome.ConnsLost)
	}
	side.p99 = append(side.p99, 1000*outcome.Latency.Quantile(0.99).Seconds())
	side.connected = append(side.connected, 1000*stats.Wall.Seconds())
	side.cpu = append(side.cpu, 1000*cpu.Seconds())
	return nil
}

func (h TokenHerd) runLive(ctx context.Context, addr string, onMeasure func(begin bool)) (load.Outcome, error) {
	events, err := newTemplate(herdEventBytes, 1)
	if err != nil {
		return load.Outcome{}, err
	}
	live, err := load.New(load.Options{Addr: addr})
	if err != nil {
		return load.Outcome{}, err
	}
	defer live.Close()
	if _, err := live.Connect(ctx, []load.Class{tokenClass(h.Live, relaySession, herdPlainToken)}); err != nil {
		return load.Outcome{}, err
	}
	publisher := sluiceTarget{}.publisher(events, false)
	publisher.Request = withBearer(publisher.Request, herdPlainToken)
	return live.Run(ctx, load.Load{
		Publisher: publisher, Rate: herdLiveRate, Warmup: herdWarmup, OnMeasure: onMeasure,
		Events: herdWarmup + int(h.Window.Seconds()*herdLiveRate),
	})
}
