package manyfleets

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	requestEvents = 100
	tick          = 20 * time.Millisecond
	roundTicks    = 100
	// baseRate is the events a second that one request in each tick makes.
	baseRate = requestEvents * int(time.Second/tick)
)

// BenchmarkCells runs two cells on three NATS servers: "own" with two nodes, and
// "other" with one. It reports each process's CPU time for a round of two seconds.
// The loads alternate, so that a busy machine affects them alike.
func BenchmarkCells(b *testing.B) {
	nats := natstest.Start(b, 3)
	own := deployCell(b, nats, "own", 2, "# no grants\n")
	other := deployCell(b, nats, "other", 1, "# no grants\n")
	toOwn, toOther := newSource(own), newSource(other)
	processes := map[string][]int{
		"receiver-ms": {own.nodes[0].PID()},
		"peer-ms":     {own.nodes[1].PID()},
		"other-ms":    {other.nodes[0].PID()},
		"nats-ms":     {nats.Servers[0].PID(), nats.Servers[1].PID(), nats.Servers[2].PID()},
	}
	for range 5 {
		for _, load := range []struct{ own, other int }{{0, 0}, {0, 2}, {1, 0}, {1, 2}, {2, 0}} {
			b.Run(fmt.Sprintf("own=%d/other=%d", load.own*baseRate, load.other*baseRate), func(b *testing.B) {
				before := map[string]float64{}
				for unit, pids := range processes {
					before[unit] = cpuMillis(b, pids)
				}
				ticks := time.Tick(tick)
				for range b.N * roundTicks {
					toOwn.send(b, load.own)
					toOther.send(b, load.other)
					<-ticks
				}
				for unit, pids := range processes {
					b.ReportMetric((cpuMillis(b, pids)-before[unit])/float64(b.N), unit)
				}
			})
		}
	}
}

// source publishes events of about 300 bytes to a cell's first node.
type source struct {
	client
	conn *relaytest.Conn
	seq  uint64
}

func newSource(cell *deployment) *source {
	c := cell.client(0, operatorToken)
	return &source{client: c, conn: c.dial()}
}

func (s *source) send(b *testing.B, requests int) {
	for range requests {
		events := make([]string, requestEvents)
		for i := range events {
			data := `{"text":"` + rand.Text() + rand.Text() + rand.Text() + rand.Text() + `"}`
			events[i] = relaytest.Event{Session: fmt.Sprint("session-", i), Seq: s.seq, Data: data}.JSON()
		}
		s.seq++
		fixture.NoError(b, s.conn.SendString(s.request(http.MethodPost, "/events", relaytest.NDJSON(events...))))
		response, err := s.conn.ReadResponse(http.MethodPost, poll.Patience)
		fixture.NoError(b, err)
		if response.Status != http.StatusAccepted {
			b.Fatalf("publish: %d %s", response.Status, response.Body)
		}
	}
}

// cpuMillis adds up the processes' utime and stime, which proc(5) gives in units of 10 ms.
func cpuMillis(b *testing.B, pids []int) (sum float64) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		fixture.NoError(b, err)
		_, afterName, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(afterName)[11:13] {
			units, err := strconv.ParseFloat(field, 64)
			fixture.NoError(b, err)
			sum += 10 * units
		}
	}
	return sum
}
