//go:build linux

package adapter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// BenchmarkHook measures how long a tool waits for a hook on a new connection.
// The adapter catches up between hooks, as it does while the model thinks.
func BenchmarkHook(b *testing.B) {
	for _, relay := range []string{"up", "down"} {
		for _, size := range []int{1 << 10, 100 << 10, 1 << 20, 5 << 20} {
			b.Run(fmt.Sprintf("relay=%s/bytes=%d", relay, size), func(b *testing.B) {
				r := newRig(b)
				if relay == "up" {
					must(b, r.withRelay(testToken).operator.Close())
				}
				r.start()
				text := payload("PreToolUse", strings.Repeat("x", size))
				b.ReportAllocs()
				for b.Loop() {
					unread := *text
					_, err := r.Hook(b.Context(), testTool, &unread)
					b.StopTimer()
					must(b, err)
					poll.Until(b, "an empty queue", func() bool { return r.status().Tools[0].QueuedBytes == 0 })
					b.StartTimer()
				}
			})
		}
	}
}
