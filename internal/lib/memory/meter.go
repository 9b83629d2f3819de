package memory

import (
	"path/filepath"
	"runtime/metrics"

	"github.com/sluice-relay/sluice/internal/lib/cgroup"
)

// connBytes is what the kernel keeps for a connection beside its buffers (measured).
const connBytes = 4 << 10

// Use is what counts against the limit at one moment, in bytes. It leaves out the
// cache of files, which the kernel can take back.
type Use struct {
	Go      int64 // resident memory of the Go runtime
	Live    int64 // the part of Go that was no garbage at the last collection
	Outside int64 // SQLite's caches, and the kernel's memory for sockets
}

// Total includes garbage.
func (u Use) Total() int64 { return u.Go + u.Outside }

// Needed is what a collection would leave.
func (u Use) Needed() int64 { return u.Live + u.Outside }

// Meter measures the process. Other processes in its cgroup count only with their
// socket buffers, because a relay should not refuse clients for its neighbours' sake.
type Meter struct {
	statPath string // of the cgroup; empty without a limit
	conns    func() int64
}

// NewMeter returns a meter for a process with conns open connections. Without a
// limit it leaves out the socket buffers, since the cgroup may be the whole machine.
func NewMeter(p Plan, conns func() int64) *Meter {
	m := &Meter{conns: conns}
	if p.Limited() && ContainerLimit() > 0 {
		m.statPath = filepath.Join(cgroup.Own().Dir(cgroup.Unified), "memory.stat")
	}
	return m
}

// Measure reads two small files, so loops must not call it.
func (m *Meter) Measure() Use {
	held, live := runtimeBytes()
	resident := numberIn(readText("/proc/self/status"), "RssAnon:") << 10
	if resident == 0 { // not Linux
		resident = held
	}
	u := Use{Go: min(held, resident), Live: min(live, resident)}
	u.Outside = resident - u.Go + m.conns()*connBytes
	if m.statPath != "" { // version 1 has no such line, and does not charge the buffers
		u.Outside += numberIn(readText(m.statPath), "sock ")
	}
	return u
}

// runtimeBytes returns what the Go runtime holds, and that without garbage and free pages.
func runtimeBytes() (held, live int64) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	held = value(0) - value(1)
	heap := value(2) + value(3) + value(4)
	return held, min(held-heap+value(5), held)
}
