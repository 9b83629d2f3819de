package publish

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// uplink is a way to a relay that accepts everything.
type uplink struct {
	rate    int           // in bytes a second
	tunnel  bool          // a body is taken at once, so its progress is hidden
	cutsOff time.Duration // a proxy ends each request after that time, unless it is 0
}

// post publishes lines of one size, and returns the sizes of the accepted requests and the
// number of failed ones.
func (u uplink) post(t *testing.T, lines, lineBytes int) (accepted []int, failures int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		relay, rate := relayAt(t, "http://relay", ""), u.rate
		if u.tunnel {
			rate = 1 << 30
		}
		stop := relaytest.ServeSlowly(relay.HTTP.Transport, rate, func(w http.ResponseWriter, r *http.Request) {
			if u.cutsOff > 0 {
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(u.cutsOff))
			}
			body, err := io.ReadAll(r.Body)
			if u.tunnel {
				err = client.Pause(r.Context(), time.Duration(len(body)/u.rate)*time.Second)
			}
			if err != nil {
				panic(http.ErrAbortHandler)
			}
			accepted = append(accepted, len(body))
			w.WriteHeader(http.StatusAccepted)
		})
		defer stop()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
		defer cancel()
		input := bytes.Repeat([]byte(strings.Repeat("1", lineBytes-1)+"\n"), lines)
		stats, err := Run(ctx, relay, bytes.NewReader(input), Options{Wait: func(ctx context.Context, _ error) error {
			failures++
			return client.Pause(ctx, time.Second)
		}})
		if err != nil || stats.Events != int64(lines) || stats.Retries != int64(failures) {
			t.Errorf("%+v: %+v, %v, after %d failures", u, stats, err, failures)
		}
	})
	return accepted, failures
}

// Covers R4071.
func TestSlowUplinkCarriesEverything(t *testing.T) {
	f := func(u uplink, lines, lineBytes, wantFailures int) {
		t.Helper()
		if accepted, failures := u.post(t, lines, lineBytes); failures != wantFailures {
			t.Errorf("%+v: %d failures, want %d; accepted %v", u, failures, wantFailures, accepted)
		}
	}
	f(uplink{rate: 4000}, 50, 40_000, 0)
	f(uplink{rate: 4000}, 1, 2<<20, 0)
	f(uplink{rate: 30_000, tunnel: true}, 200, 40_000, 1)
	f(uplink{rate: 4000, tunnel: true}, 1, 1<<20, 3) // it takes 262 s, and gets 10, 120 and 240 s before
	f(uplink{rate: 8000, cutsOff: time.Minute}, 2000, 1000, 1)
}

// Covers R4071.
func TestRequestsGrowOnAFastLink(t *testing.T) {
	accepted, _ := uplink{rate: 10 << 20}.post(t, 128, 64<<10)
	if want := []int{1 << 20, 3 << 20, 4 << 20}; !slices.Equal(accepted, want) {
		t.Errorf("requests of %v bytes, want %v", accepted, want)
	}
}

// Covers R3321 and R4071.
func TestDeadConnectionsAreNoticedWhateverTheBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relay := relayAt(t, "http://relay", "")
		stop := relaytest.ServeSlowly(relay.HTTP.Transport, 1<<30, unconfirming(0))
		defer stop()
		var waits []time.Duration
		begun := time.Now()
		_, _ = Run(t.Context(), relay, joined(events("s", 0, 10_000)...), Options{Wait: func(_ context.Context, failure error) error {
			waits = append(waits, time.Since(begun).Round(time.Second))
			begun = time.Now()
			if len(waits) == 4 {
				return failure
			}
			return nil
		}})
		if want := []time.Duration{10 * time.Second, 20 * time.Second, 40 * time.Second, time.Minute}; !slices.Equal(waits, want) {
			t.Errorf("gave up after %v, want %v", waits, want)
		}
	})
}
