package firehoseload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

// verifyEvery is the sampling interval for verifying relayed frames.
const verifyEvery = 16

var cpuPerFrame = results.Measure{Name: "CPU per frame", Unit: results.Nanos}

// host is an upstream host in this process. It holds its frames back until it is released.
type host struct {
	*httptest.Server
	messages   []byte
	subscribed chan struct{} // has a value once the relay is connected
	released   chan struct{}
}

func startHost(frames int) *host {
	h := &host{messages: make([]byte, 0, frames*messageBytes), subscribed: make(chan struct{}, 1), released: make(chan struct{})}
	c := newCommits()
	for n := range frames {
		h.messages = append(wsframe.AppendHeader(h.messages, wsframe.OpBinary, frameBytes), c.frame(n, firstSeq+int64(n))...)
	}
	h.Server = httptest.NewServer(h)
	return h
}

// ServeHTTP sends the frames after the cursor at full speed.
func (h *host) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := r.Header.Get("Sec-WebSocket-Key")
	if key == "" {
		http.Error(w, `{"error":"InvalidRequest"}`, http.StatusUpgradeRequired)
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_, _ = conn.Write(wsframe.AppendSwitching(nil, []byte(key), "")) // reading notices a broken connection
	select {
	case h.subscribed <- struct{}{}:
	default:
	}
	gone := make(chan struct{})
	go func() { // discard the relay's pings and close frame
		_, _ = io.Copy(io.Discard, conn)
		close(gone)
	}()
	select {
	case <-h.released:
		cursor, _ := strconv.ParseInt(r.URL.Query().Get("cursor"), 10, 64)
		_, _ = conn.Write(h.messages[min(int(max(cursor-firstSeq+1, 0))*messageBytes, len(h.messages)):])
		<-gone
	case <-gone:
	}
}

// upstreamLoad measures how fast an upstream's frames are decoded, renumbered and
// delivered, with and without structural verification (F66).
func upstreamLoad(frames int) runner.Load {
	var h *host // of the relay that is running
	l := runner.Load{Name: fmt.Sprintf("%d commits of %d repositories", frames, repositories)}
	for _, setting := range []string{"FIREHOSE_VERIFY=structure", "FIREHOSE_VERIFY=off"} {
		spec := sluice("FIREHOSE_REPLAY_FRAMES=1000000", "FIREHOSE_REPLAY_BYTES=1000000000").Named(setting)
		spec.Pinned = []string{setting}
		spec.Prepare = func(context.Context, *server.Server) ([]string, error) {
			h = startHost(frames)
			return []string{"FIREHOSE_UPSTREAMS=ws://" + h.Listener.Addr().String()}, nil
		}
		l.Servers = append(l.Servers, spec)
	}
	l.Open = runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
		t.Close(h.Close)
		t.Defer(t.Server.StopChecked)
		ctx, cancel := context.WithTimeout(ctx, 2*ioTimeout)
		defer cancel()
		select {
		case <-h.subscribed:
		case <-ctx.Done():
			return errors.New("firehoseload: the relay did not connect to the host")
		}
		conn, err := subscribe(ctx, t.Server.Addr, "")
		if err != nil {
			return err
		}
		defer func() { _ = conn.CloseNow() }()
		defer t.Profile(t.Spec.Name)()
		began := time.Now()
		cpu, err := t.Server.CPUDuring(func() error {
			close(h.released)
			return readRelayed(ctx, conn, frames)
		})
		if err == nil {
			t.Record(l.Name, framesPerSecond.Of(float64(frames)/time.Since(began).Seconds()), cpuPerFrame.Time(cpu/time.Duration(frames)))
		}
		return err
	})
	return l
}

// readRelayed checks the length and number of each frame, and the structure of some (F66).
func readRelayed(ctx context.Context, conn *websocket.Conn, frames int) error {
	defer context.AfterFunc(ctx, func() { _ = conn.CloseNow() })()
	endless := context.WithoutCancel(ctx) // a context that can end costs time for each message
	scanner := firehose.Scanner{MaxFrameBytes: firehose.MaxFrameBytes}
	var frame firehose.Frame
	var message bytes.Buffer
	for n := range frames {
		message.Reset()
		_, in, err := conn.Reader(endless)
		if err == nil {
			_, err = message.ReadFrom(in)
		}
		if err == nil {
			err = scanner.Scan(message.Bytes(), &frame)
		}
		if err == nil && n%verifyEvery == 0 {
			_, err = scanner.Verify(&frame)
		}
		if err != nil || message.Len() != frameBytes || frame.Seq != firstSeq+int64(n) {
			return errors.Join(fmt.Errorf("%w: frame %d has %d bytes and the number %d", errStream, n, message.Len(), frame.Seq), err)
		}
	}
	return nil
}
