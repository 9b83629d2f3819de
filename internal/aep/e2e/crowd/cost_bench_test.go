package crowd

import (
	"context"
	"fmt"
	"runtime"
	"runtime/pprof"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// BenchmarkReturn measures the process's CPU time from the subscriptions until the last reader is
// live. Ten times the readers have missed ten times the events. After a restart they get ten times
// the cache, and each should cost at most 1.5 times as much. Without one, the window and the cache
// have their usual sizes, which the largest backlog exceeds. Run it with -benchtime 1x.
func BenchmarkReturn(b *testing.B) {
	for _, by := range attributes {
		for _, readers := range []int{slow.Size(1000, 10_000), slow.Size(10_000, 100_000)} {
			b.Run(fmt.Sprint(by, "/readers=", readers), func(b *testing.B) { benchmarkReturn(b, by, readers) })
		}
	}
}

func benchmarkReturn(b *testing.B, by string, readers int) {
	used := map[string]time.Duration{}
	for range b.N {
		missed := storeBacklog(b, newFile(b, 16<<30), by, readers)
		for _, a := range absences {
			c := missed.connect(a)
			runtime.GC()
			before := cpuTime(b)
			// The label lets a profile leave out the preparation.
			pprof.Do(b.Context(), pprof.Labels("return", a.name), func(context.Context) { c.comeBack() })
			used[a.name] += cpuTime(b) - before
			c.check()
			b.Logf("%s: %s, %.1f lookups/reader, %v", a.name, used[a.name], c.lookups(), c.work())
		}
		missed.stop()
	}
	b.ReportMetric(0, "ns/op") // most of that is preparation
	for name, cpu := range used {
		b.ReportMetric(float64(cpu.Microseconds())/float64(b.N*readers), name+"-us/reader")
	}
}

func cpuTime(t testing.TB) time.Duration {
	var usage syscall.Rusage
	must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
