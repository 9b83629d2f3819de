package historystore

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// BenchmarkAppend measures one synced commit.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{2 << 10, 48 << 10} {
		b.Run(fmt.Sprint("bytes=", size), func(b *testing.B) {
			l, err := Open(Config{Path: filepath.Join(b.TempDir(), FileName), MaxBytes: 1 << 30})
			if err != nil {
				b.Fatal(err)
			}
			defer l.Close()
			groups := []history.Group{history.Pack([]history.Record{event("s", size)})}
			b.ReportAllocs()
			for id := 0; b.Loop(); id++ {
				if _, err := l.Append(b.Context(), strconv.Itoa(id), groups); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
