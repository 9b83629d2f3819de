package firehoseload

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	// token is the relay's publish token.
	token = "bench"
	// burstFrames is the number of frames in flight during a burst.
	burstFrames = 32
	// rereadFrames is how many frames FIREHOSELOAD-2 reads at most. They fit in 1 MiB.
	rereadFrames = 768
)

// publisher posts frames to a relay. Each frame of a burst has its own keep-alive
// connection (F52), so that all are in flight at once.
type publisher struct {
	*audience
	commits commits
	conns   []net.Conn
	in      []*bufio.Reader

	// These are indexed by the number of the commit.
	told   []int64 // its place in the stream, by the relay's answer
	places []int64 // its place for the first consumer that got it, or -1

	placed int64 // how many commits have arrived anywhere
}

// openRelay connects consumers that read and consumers that never do, and a publisher.
func openRelay(ctx context.Context, t *runner.Trial, healthy, stalled int) (*publisher, error) {
	t.Defer(t.Server.StopChecked)
	request := load.Upgrade(streamPath, "")
	a, err := connect(ctx, t, load.Class{Name: "healthy", Count: healthy, Request: request},
		load.Class{Name: "stalled", Count: stalled, Request: request, Stalled: true, RecvBytes: 1})
	if err != nil {
		return nil, err
	}
	p := &publisher{audience: a, commits: newCommits()}
	t.Close(p.close)
	return p, t.Server.AwaitMetric(ctx, "sluice_firehose_consumers", float64(healthy+stalled))
}

func (p *publisher) close() {
	for _, conn := range p.conns {
		_ = conn.Close()
	}
}

// publish sends bursts of frames, and checks their deliveries.
func (p *publisher) publish(ctx context.Context, frames, warm, times int) (cost, error) {
	l := p.bursts(frames, warm, times)
	requests := make([][]byte, l.Events) // built in advance, so that a burst leaves at once
	for i := range requests {
		frame := p.commits.frame(l.First+i, firstSeq) // the relay assigns its own number
		requests[i] = fmt.Appendf(nil, "POST /firehose/publish HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer %s\r\n"+
			"Content-Type: application/vnd.ipld.dag-cbor\r\nContent-Length: %d\r\n\r\n%s", token, len(frame), frame)
		p.places = append(p.places, -1)
	}
	// The answers to a burst are read before the next one. The very first is read at
	// once, so that a relay that refuses fails quickly.
	answersUpTo := func(end int) error {
		for n := len(p.told); n < end; n++ {
			if err := p.readAnswer((n - l.First) % frames); err != nil {
				return err
			}
		}
		return nil
	}
	l.Position = p.place
	l.Send = func(n int) error {
		i := n - l.First
		err := answersUpTo(n - i%frames)
		if err == nil {
			err = p.post(i%frames, requests[i])
		}
		if err == nil && n == 0 {
			err = answersUpTo(1)
		}
		return err
	}
	c, err := p.run(ctx, l)
	if err == nil {
		err = answersUpTo(p.next)
	}
	if err == nil {
		err = p.check(ctx, l.First, c)
	}
	return c, err
}

// post writes a request to the i-th connection. Connections are first used in order.
func (p *publisher) post(i int, request []byte) error {
	if i == len(p.conns) {
		conn, err := net.DialTimeout("tcp4", p.server.Addr, ioTimeout)
		if err != nil {
			return err
		}
		p.conns, p.in = append(p.conns, conn), append(p.in, bufio.NewReader(conn))
	}
	_ = p.conns[i].SetDeadline(time.Now().Add(ioTimeout)) // on a closed connection, Write fails too
	_, err := p.conns[i].Write(request)
	return err
}

// readAnswer reads the number of the next commit from the i-th connection.
func (p *publisher) readAnswer(i int) error {
	res, err := http.ReadResponse(p.in[i], nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, 4<<10))
	var answer struct{ Seq int64 }
	if err != nil || res.StatusCode != http.StatusOK || json.Unmarshal(body, &answer) != nil {
		return errors.Join(fmt.Errorf("%w: %s %s", errAnswer, res.Status, body), err)
	}
	p.told = append(p.told, answer.Seq-firstSeq)
	return nil
}

// place implements load.Load.Position.
func (p *publisher) place(n int64) int64 {
	if n >= int64(len(p.places)) {
		return n // never published
	}
	if p.places[n] < 0 {
		p.places[n] = p.placed
		p.placed++
	}
	return p.places[n]
}

// check compares the deliveries of the commits from first on with the relay's
// answers (F51), and reads the last of them again (FIREHOSELOAD-2).
func (p *publisher) check(ctx context.Context, first int, c cost) error {
	commitAt := map[int64]int{}
	for n := first; n < len(p.told); n++ {
		if p.told[n] != p.places[n] {
			return fmt.Errorf("%w: the relay gave commit %d the place %d, but delivered it at %d", errStream, n, p.told[n], p.places[n])
		}
		commitAt[p.told[n]] = n
	}
	if want := c.Deliveries * int64(messageBytes); c.Bytes != want {
		return fmt.Errorf("%w: %d bytes were delivered, not %d", errStream, c.Bytes, want)
	}
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	// A cursor is the frame before the first that is wanted (F24), and must exist.
	from := int64(max(first, len(p.told)-rereadFrames, 1))
	conn, err := subscribe(ctx, p.server.Addr, fmt.Sprint("?cursor=", firstSeq+from-1))
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseNow() }()
	for place := from; place < p.placed; place++ {
		_, frame, err := conn.Read(ctx)
		if err != nil || !bytes.Equal(frame, p.commits.frame(commitAt[place], firstSeq+place)) {
			return errors.Join(fmt.Errorf("%w: frame %d is not what was published", errStream, place), err)
		}
	}
	return nil
}
