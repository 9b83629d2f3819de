package distanceload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// eventsPerRequest keeps a request that fills the history below the relay's limit.
const eventsPerRequest = 250

// backlog is a history that a reader fetches over a link.
type backlog struct {
	events int64
	bytes  int64 // as the relay last sent it. The copy, which plays after it, has as many.
}

// fetch transfers a backlog once, and returns its bytes.
type fetch func(ctx context.Context) (int64, error)

func backlogLoad(link server.Link, sizes Sizes) runner.Load {
	name, distance := "backlog-"+link.Name, server.Distance{Link: link}
	b := backlog{events: int64(link.BitsPerSecond / 8 * sizes.Backlog.Seconds() / largeBytes)}
	b.bytes = b.events * largeBytes
	return runner.Load{
		Name: name, Keep: runner.Always,
		Servers: []server.Spec{relayAt(distance), {Name: copyName, Title: "TCP copy", Distance: distance}},
		Open: func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
			open := b.fillRelay
			if t.Spec.Name == copyName {
				open = b.serveCopy
			}
			transfer, err := open(ctx, t.Server)
			return func(ctx context.Context) error {
				return t.Measure(name, func() ([]results.Value, error) { return transfer.timed(ctx) })
			}, err
		},
	}
}

func (f fetch) timed(ctx context.Context) ([]results.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := time.Now()
	size, err := f(ctx)
	return []results.Value{readBytes.Of(float64(size)), readTime.Time(time.Since(began))}, err
}

// fillRelay publishes the backlog.
func (b *backlog) fillRelay(ctx context.Context, srv *server.Server) (fetch, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r, s := relay{srv.Addr}, &session{size: largeBytes}
	oneConnection := &http.Client{Transport: &http.Transport{}}
	defer oneConnection.CloseIdleConnections()
	for s.owed.Load() < b.events {
		var body []byte
		for range min(eventsPerRequest, b.events-s.owed.Load()) {
			body = append(s.appendEvent(body, s.owed.Add(1)-1), '\n')
		}
		answer, err := r.request(ctx, oneConnection, http.MethodPost, "/events", s.fleet, body)
		if err != nil {
			return nil, err
		}
		_, _ = io.Copy(io.Discard, answer) // a refused event shows as a loss
	}
	return func(ctx context.Context) (int64, error) {
		stream, err := r.request(ctx, newConnections, http.MethodGet, "/stream?cursor=start&live=0", s.fleet, nil)
		if err != nil {
			return 0, err
		}
		s.received.Store(0)
		counted := &io.LimitedReader{R: stream, N: 2 * b.events * largeBytes}
		limit := counted.N
		if err := check(counted, s.fleet, []*session{s}, nil); err != nil {
			return 0, err
		}
		if got := s.received.Load(); got != b.events {
			return 0, fmt.Errorf("the reader got %d of %d events", got, b.events)
		}
		b.bytes = limit - counted.N
		return b.bytes, nil
	}, nil
}

// serveCopy listens for plain TCP. As with HTTP, the bytes follow a request.
func (b *backlog) serveCopy(_ context.Context, srv *server.Server) (fetch, error) {
	listener, err := srv.Listen()
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go sendCopy(c)
		}
	}()
	return func(ctx context.Context) (int64, error) {
		c, err := dial(ctx, listener.Addr().String())
		if err != nil {
			return 0, err
		}
		if _, err := fmt.Fprintln(c, b.bytes); err != nil {
			return 0, err
		}
		return io.CopyN(io.Discard, c, b.bytes)
	}, nil
}

// sendCopy sends as many bytes as its client asks for. The client notices any error.
func sendCopy(c net.Conn) {
	defer c.Close()
	var left int
	_, err := fmt.Fscanln(c, &left)
	for piece := bytes.Repeat([]byte{'x'}, 256<<10); left > 0 && err == nil; left -= len(piece) {
		_, err = c.Write(piece[:min(left, len(piece))])
	}
}
