package looptls

import (
	"strconv"
	"testing"
)

func BenchmarkWrite(b *testing.B) {
	for _, size := range []int{600, 32 * 600} {
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			p, _ := newRig(b).connect(clientConfig())
			p.socket.Forget = true
			batch := pattern(size)
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				_, _ = p.app.t.Write(batch)
			}
		})
	}
}
