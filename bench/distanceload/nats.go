package distanceload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/bench/server"
)

// maxHold is how long a full window blocks a publisher, which then checks whether it is done.
const maxHold = 100 * time.Millisecond

// jetStream is NATS with a stream in files for each fleet. A stream takes the subject in.FLEET,
// and republishes what it has stored to out.FLEET. It owes the readers what it has acknowledged.
type jetStream struct {
	addr string

	// A socket has at most window bursts unacknowledged, of at most burst events. NATS reads on
	// when a stream falls behind, and drops what it cannot queue.
	burst, window int
}

func jetStreamOf(s *server.Server) jetStream {
	if s.Spec.Name == syncingName {
		// A stream syncs each event separately, and delivers only after all that it has taken from
		// its queue. More events under way gain nothing, and would be delivered after the round.
		return jetStream{addr: s.Addr, burst: 1, window: 1}
	}
	return jetStream{addr: s.Addr, burst: burstEvents, window: 8}
}

// open connects, subscribes, and waits until the subscription is in force.
func (j jetStream) open(ctx context.Context, subject string) (conn, error) {
	c, err := dial(ctx, j.addr)
	if err == nil {
		_, err = fmt.Fprintf(c, "CONNECT {\"verbose\":false,\"pedantic\":false}\r\nSUB %s 1\r\nPING\r\n", subject)
	}
	if err == nil {
		_, err = c.await("PONG")
	}
	return c, err
}

// awaitSuccess reads JetStream's next answer.
func awaitSuccess(c conn) error {
	answer, err := c.await("{")
	if bytes.Contains(answer, []byte(`"error"`)) {
		return fmt.Errorf("JetStream answers %.200s", answer)
	}
	return err
}

// follow also creates the fleet's stream.
func (j jetStream) follow(ctx context.Context, fleet int) (io.Reader, error) {
	c, err := j.open(ctx, fmt.Sprint("out.", fleet))
	if err != nil {
		return nil, err
	}
	config := fmt.Sprintf(`{"name":"f%d","subjects":["in.%[1]d"],"storage":"file","republish":{"src":"in.*","dest":"out.{{wildcard(1)}}"}}`, fleet)
	if _, err := fmt.Fprintf(c, "PUB $JS.API.STREAM.CREATE.f%d out.%[1]d %d\r\n%s\r\n", fleet, len(config), config); err != nil {
		return nil, err
	}
	return c.input, awaitSuccess(c)
}

func (j jetStream) connect(ctx context.Context, s *session, fail func(error)) (func(int) error, error) {
	inbox := fmt.Sprint("ack.", s.number)
	c, err := j.open(ctx, inbox)
	if err != nil {
		return nil, err
	}
	// Only the last event of a burst asks for an acknowledgement.
	window := make(chan struct{}, j.window)
	go func() {
		for {
			if err := awaitSuccess(c); err != nil {
				fail(err)
				return
			}
			if s.size > 0 {
				s.owed.Add(int64(j.burst))
			}
			<-window
		}
	}()
	command := fmt.Sprint("PUB in.", s.fleet, " ")
	var text, event []byte
	var seq int64
	return func(n int) error {
		var giveUp <-chan time.Time
		if s.size > 0 {
			giveUp = time.After(maxHold)
		} else {
			s.owed.Add(1) // every question is waited for, or the slowest would not count
		}
		select {
		case window <- struct{}{}:
		case <-giveUp:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
		text = text[:0]
		n = min(n, j.burst)
		for i := range n {
			event = s.appendEvent(event[:0], seq)
			seq++
			text = append(text, command...)
			if i == n-1 {
				text = append(append(text, inbox...), ' ')
			}
			text = append(strconv.AppendInt(text, int64(len(event)), 10), "\r\n"...)
			text = append(append(text, event...), "\r\n"...)
		}
		_, err := c.Write(text)
		return err
	}, nil
}
