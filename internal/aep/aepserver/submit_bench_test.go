package aepserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// BenchmarkIngest measures one read with a number of events, from its bytes to
// the log in memory. There are no consumers.
func BenchmarkIngest(b *testing.B) {
	const distinct = 2048 // more than a buffer holds, so that none is a duplicate
	run := func(name string, count int, open func(*aeptest.Rig) *aeptest.Wire, encode func(events []string) string) {
		b.Run(fmt.Sprintf("%s/events=%d", name, count), func(b *testing.B) {
			var reads []string
			for seq := 0; seq < distinct; seq += count {
				var events []string
				for i := range count {
					events = append(events, aeptest.Notice(seq+i, 200))
				}
				reads = append(reads, encode(events))
			}
			r := aeptest.NewRig(b, 64<<20)
			r.Store.Tick() // as a running relay does
			w, sent := open(r), 0
			var in []byte
			b.ReportAllocs()
			for b.Loop() {
				in = append(in[:0], reads[sent%len(reads)]...)
				w.OnData(in)
				r.Loop.Run(1000)
				sent++
			}
			if got := r.Surface.Counters().EventsIn; got != int64(sent*count) {
				b.Fatalf("%d events ingested, want %d", got, sent*count)
			}
		})
	}
	request := func(events []string) string {
		body := relaytest.NDJSON(events...)
		return aeptest.PostHead(fmt.Sprintf("Content-Length: %d", len(body))) + body
	}
	greet := func(r *aeptest.Rig) *aeptest.Wire {
		w := r.Upgrade()
		w.Say(aeptest.HelloText)
		return w
	}
	frames := func(events []string) string {
		var all strings.Builder
		for _, ev := range events {
			all.WriteString(aeptest.ClientFrame(relaytest.OpText, ev))
		}
		return all.String()
	}
	for _, count := range []int{1, 64} {
		run("post", count, (*aeptest.Rig).Dial, request)
		run("socket", count, greet, frames)
	}
}
