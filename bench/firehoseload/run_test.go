package firehoseload

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

// measure runs a benchmark with this test binary as the relay, and without the floor.
func measure(t *testing.T, b runner.Benchmark, env ...string) (*results.Run, error) {
	return runner.Run(t.Context(), b, runner.Options{Options: server.Options{Relay: os.Args[0], Env: append(env, testrelay.Environ())}})
}

// TestRun: each load does against a relay what it says, and has its figure.
// What the consumers get is checked by the loads themselves (FIREHOSELOAD-1;
// F18, F36, F37; hard cases 14 and 18).
func TestRun(t *testing.T) {
	run, err := measure(t, Benchmark(Options{
		Fans:    []Fan{{20, 2, 10, 3, true}, {10, 1, 5, 2, false}},
		Healthy: 2, Stalled: 5, BoundBytes: 1 << 20, Upstream: 500,
	}))
	if err != nil {
		t.Fatal(err)
	}
	page := run.Markdown()
	samples := slices.DeleteFunc(run.Benchmarks[0].Samples, func(s results.Sample) bool { return s.Server == floorName })
	if want := 3*3 + 2 + 2; len(samples) != want {
		t.Errorf("%d samples, want %d", len(samples), want)
	}
	for _, s := range samples {
		if len(s.Values) == 0 || s.Values[0].Value <= 0 || !strings.Contains(page, "| "+s.Load+" |") {
			t.Errorf("%+v lacks a figure, or a row in\n%s", s, page)
		}
	}
}

// TestRunFails: a relay that refuses is an error, not a figure.
func TestRunFails(t *testing.T) {
	for want, env := range map[string]string{"429": "FIREHOSE_MAX_CONSUMERS=1", "413": "FIREHOSE_MAX_FRAME_BYTES=1024"} {
		_, err := measure(t, runner.Benchmark{Loads: []runner.Load{Fan{2, 1, 1, 1, false}.load()}}, env)
		if !errors.Is(err, runner.ErrFailed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", env, err, want)
		}
	}
}

// TestWrongDeliveries: a publisher whose record of the stream is damaged sees what
// a faulty relay would show it (FIREHOSELOAD-1, FIREHOSELOAD-2).
func TestWrongDeliveries(t *testing.T) {
	play := func(ctx context.Context, trial *runner.Trial) error {
		p, err := openRelay(ctx, trial, 2, 0)
		if err != nil {
			return err
		}
		c, err := p.publish(ctx, burstFrames, 0, 1)
		if err != nil {
			return err
		}
		f := func(want string, err error) {
			if !errors.Is(err, errStream) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
		}
		short := c
		short.Bytes--
		f("bytes were delivered", p.check(ctx, 0, short))
		p.commits.began++
		f("not what was published", p.check(ctx, 0, c))
		p.told[0], p.told[1] = p.told[1], p.told[0]
		f("but delivered it at", p.check(ctx, 0, c))
		p.placed++
		_, err = p.publish(ctx, 2, 0, 1)
		f("2 lost", err)
		return nil
	}
	wrong := runner.Load{Servers: []server.Spec{sluice()}, Open: runner.EachRound(play)}
	if _, err := measure(t, runner.Benchmark{Loads: []runner.Load{wrong}}); err != nil {
		t.Fatal(err)
	}
}

// TestPacker: a burst for the floor is that many whole messages, with each frame in its place.
func TestPacker(t *testing.T) {
	const first = 7
	for _, messages := range []int{1, 3, burstFrames} {
		var sent, want, got []byte
		for n := first; n < first+burstFrames; n++ {
			sent = packer(first, burstFrames, messages)(sent, n)
			want = append(want, marked(n, frameBytes)...)
		}
		for range messages {
			_, payload, rest := wsframe.Cut(sent)
			got, sent = append(got, payload...), rest
		}
		if len(sent) > 0 || !bytes.Equal(got, want) {
			t.Errorf("%d messages: %d of %d bytes, and %d left over", messages, len(got), len(want), len(sent))
		}
	}
}

// TestHostResumes: a cursor is exclusive (F24).
func TestHostResumes(t *testing.T) {
	h := startHost(10)
	defer h.Close()
	close(h.released)
	conn, err := net.Dial("tcp4", h.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = conn.Write(load.Upgrade(streamPath+"?cursor=1099511627779", "")) // firstSeq + 3
	in := bufio.NewReader(conn)
	if _, err := http.ReadResponse(in, nil); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 6*messageBytes)
	if _, err := io.ReadFull(in, got); err != nil || !bytes.Equal(got, h.messages[4*messageBytes:]) {
		t.Errorf("not the frames after the cursor: %v", err)
	}
}
