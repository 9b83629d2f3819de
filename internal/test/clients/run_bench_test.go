package clients

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const (
	benchToken = "a-token-for-the-benchmark"
	// turnRuns keeps a turn short, so that both sides meet the same load of the machine.
	turnRuns = 200
	// runEvents is few, because a run's own cost then weighs most. Its start, usage and end come on top.
	runEvents = 7
)

// BenchmarkRun compares the CPU time of each client for runs, and for the same events emitted
// by hand. Two processes take turns, and the time of a third, which only starts, is subtracted.
func BenchmarkRun(b *testing.B) {
	relay := testrelay.Exec(b, program, []string{"serve", "--data", b.TempDir()}, "AEP_TOKEN="+benchToken)
	for _, l := range languages {
		b.Run(l.name, func(b *testing.B) {
			command := l.command(b)
			start := startTimed(b, command, relay.Addr).end()
			sides := []*timedDriver{startTimed(b, command, relay.Addr), startTimed(b, command, relay.Addr)}
			for round := 0; b.Loop(); round++ {
				for turn := range sides {
					i := (round + turn) % len(sides)
					sides[i].do(object{"op": "runs", "session": fmt.Sprint(l.name, i), "count": turnRuns, "events": runEvents, "by_hand": i == 0})
					sides[i].do(object{"op": "flush"})
				}
			}
			byHand, withRun := sides[0].end()-start, sides[1].end()-start
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(byHand.Microseconds())/float64(b.N*turnRuns), "µs/run-by-hand")
			b.ReportMetric(withRun.Seconds()/byHand.Seconds(), "run/by-hand")
		})
	}
}

// timedDriver is a driver that gets one request at a time.
type timedDriver struct {
	b       *testing.B
	cmd     *exec.Cmd
	request *json.Encoder
	reply   *json.Decoder
}

func startTimed(b *testing.B, command []string, relay string) *timedDriver {
	python, err := filepath.Abs("../../../engine/client/python")
	must(b, err)
	cmd := process.Command(command[0], command[1:], "HOME="+b.TempDir(), "PYTHONPATH="+python, "NO_PROXY=*", "no_proxy=*")
	input, err := cmd.StdinPipe()
	must(b, err)
	output, err := cmd.StdoutPipe()
	must(b, err)
	must(b, cmd.Start())
	d := &timedDriver{b, cmd, json.NewEncoder(input), json.NewDecoder(output)}
	b.Cleanup(func() { d.end() })
	d.do(object{"op": "connect", "url": "http://" + relay, "token": benchToken})
	d.do(object{"op": "emit", "session": "warm-up", "type": "session.ended"})
	d.do(object{"op": "flush"})
	return d
}

func (d *timedDriver) do(request object) {
	request["n"] = 1
	must(d.b, d.request.Encode(request))
	var l line
	for l.N == 0 { // a problem has no number
		must(d.b, d.reply.Decode(&l))
	}
	if l.Error != nil {
		d.b.Fatalf("%v fails: %+v", request, *l.Error)
	}
}

// end returns the CPU time of the process.
func (d *timedDriver) end() time.Duration {
	_ = d.cmd.Process.Kill() // it may have ended
	_ = d.cmd.Wait()         // it is killed
	return d.cmd.ProcessState.UserTime() + d.cmd.ProcessState.SystemTime()
}
