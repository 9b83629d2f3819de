package goclient

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/client"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const (
	benchEvents = 100_000
	benchType   = "x.bench.step.done"
)

type benchData struct {
	Text string `json:"text"`
}

var benchText = strings.Repeat("word ", 20)

// BenchmarkPublish compares one client with "sluice emit --ws", from the first event
// to the confirmation of the last. Each iteration runs the program, Send and Emit in
// turn against one relay, and another goes first each time. The program's time does
// not include its start. A ratio above 1 means that the client is faster.
func BenchmarkPublish(b *testing.B) {
	program := filepath.Join(b.TempDir(), "sluice")
	must(b, testrelay.Build(program))
	b.Run("memory", func(b *testing.B) { comparePublishers(b, program) })
	b.Run("history", func(b *testing.B) { comparePublishers(b, program, "SLUICE_HISTORY=1GiB") })
}

func comparePublishers(b *testing.B, program string, settings ...string) {
	relay := testrelay.Exec(b, program, []string{"serve", "--data", b.TempDir()}, append(settings, "AEP_TOKEN="+token)...)
	address := "http://" + relay.Addr
	dir := b.TempDir()
	emitProgram := func(lines [][]byte) time.Duration {
		path := filepath.Join(dir, "events.ndjson")
		must(b, os.WriteFile(path, bytes.Join(lines, []byte("\n")), 0o600))
		cmd := process.Command(program, []string{"emit", "--ws", "--url", address, path}, "AEP_TOKEN="+token, "HOME="+dir)
		begin := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v\n%s", err, out)
		}
		return time.Since(begin)
	}
	withClient := func(publish func(*client.Client)) time.Duration {
		begin := time.Now()
		c := connect(b, client.Options{URL: address, Agent: "bench"})
		publish(c)
		must(b, c.Close(b.Context()))
		return time.Since(begin)
	}
	publishers := []func(session string) time.Duration{
		func(session string) time.Duration {
			lines := benchLines(session)
			return emitProgram(lines[1:]) - emitProgram(lines[:1])
		},
		func(session string) time.Duration {
			lines := benchLines(session)
			return withClient(func(c *client.Client) {
				for _, line := range lines {
					if err := c.Send(b.Context(), line); err != nil {
						b.Fatal(err)
					}
				}
			})
		},
		func(session string) time.Duration {
			return withClient(func(c *client.Client) {
				s := c.Session(session)
				for range benchEvents {
					if _, err := s.Emit(b.Context(), benchType, benchData{benchText}); err != nil {
						b.Fatal(err)
					}
				}
			})
		},
	}
	took := make([]time.Duration, len(publishers))
	for round := 0; b.Loop(); round++ {
		for turn := range publishers {
			i := (round + turn) % len(publishers)
			took[i] += publishers[i](fmt.Sprintf("s%d-%d", round, i))
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(b.N*benchEvents)/took[0].Seconds(), "program-events/s")
	b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "Send/program")
	b.ReportMetric(took[0].Seconds()/took[2].Seconds(), "Emit/program")
}

// benchLines returns events with the members that Emit writes.
func benchLines(session string) (lines [][]byte) {
	now := time.Now().UTC()
	for seq := range benchEvents {
		lines = append(lines, fmt.Appendf(nil, `{"aep":"0.1","id":"%s-%015d","type":%q,"time":%q,"agent":"bench","session":%q,"sluiceexclusive":true,`+
			`"source":"aep://localhost/agent/bench/session/%s","capture":"full","data":{"text":%q},"epoch":%d,"seq":%d}`,
			session, seq, benchType, now.Format("2006-01-02T15:04:05.000Z"), session, session, benchText, now.UnixMilli(), seq))
	}
	return lines
}
