package relay

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin/lasthour"
)

// The least growth that is worth a moment.
const (
	processStep = 16 << 20
	holderStep  = 16 << 20
	buffersStep = 4 << 20
	backlogStep = 512 << 10
	lagStep     = 1000 // events
	herdStep    = 200  // connections
	behindStep  = 10   // consumers; fewer are explained by the largest backlog
	slowStep    = int64(900 * time.Millisecond)
)

// rose reports whether the value with this ID has grown notably, and from where.
// What the relay starts with is no growth.
func (s *sampler) rose(id string, v, step int64) (from int64, ok bool) {
	rise := s.rises[id]
	if rise == nil {
		rise = &lasthour.Rise{Base: v}
		s.rises[id] = rise
	}
	return rise.Observe(s.now, v, step)
}

func (s *sampler) notef(kind, format string, args ...any) {
	s.r.note(kind, fmt.Sprintf(format, args...))
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

func riseText(what string, from, to int64) string {
	return fmt.Sprintf("%s rose from %s to %s.", what, mebibytes(from), mebibytes(to))
}

func (s *sampler) noteBuffers(sessions int, bytes int64) {
	from, ok := s.rose("buffers", bytes, buffersStep)
	if ok {
		text := riseText("Session buffers", from, bytes)
		if top := s.r.surface.TopSource(s.buffersFrom); top.Share > 0 {
			text += fmt.Sprintf(" Agent %.60q of fleet %s wrote the most, about %.0f%%; its busiest session, %.100q, wrote %.0f%% (sessions held: %d).",
				top.Agent, top.Fleet, 100*top.Share, top.Session, 100*top.SessionShare, sessions)
		}
		s.r.note("memory", text)
	}
	if ok || bytes == from {
		s.buffersFrom = s.r.events.Next()
	}
}

func (s *sampler) noteInput(bytes int64) {
	if from, ok := s.rose("input", bytes, holderStep); ok {
		uploads, _ := gather(context.Background(), s.r.workers, loopWait, (*serve.Worker).Uploads)
		s.r.note("memory", riseText("Unfinished input", from, bytes)+topUploader(uploads))
	}
}

// topUploader returns a sentence about the address that holds the most, or "".
func topUploader(uploads []serve.Upload) string {
	if len(uploads) == 0 {
		return ""
	}
	bytes, conns := map[netip.Addr]int64{}, map[netip.Addr]int{}
	top, total := uploads[0].Client, int64(0)
	for _, u := range uploads {
		total += u.Bytes
		conns[u.Client]++
		if bytes[u.Client] += u.Bytes; bytes[u.Client] > bytes[top] {
			top = u.Client
		}
	}
	return fmt.Sprintf(" The largest share, about %d%%, comes from %s (connections: %d).",
		100*bytes[top]/total, clientText(top, netip.AddrPort{}), conns[top])
}

// noteMemory explains a rise of the process by what grew in the same time.
func (s *sampler) noteMemory(resident int64) {
	from, ok := s.rose("resident", resident, processStep)
	if ok {
		s.notef("memory", "%s Meanwhile: %s.", riseText("Process memory", from, resident),
			cmp.Or(grownHolders(s.memoryFrom, s.points), "no plotted holder grew; see /debug/pprof/heap"))
	}
	if ok || resident == from {
		s.memoryFrom = append(s.memoryFrom[:0], s.points...)
	}
}

func holderName(plotTitle, label string) string {
	if plotTitle == plotQueues.title {
		return label + " queue"
	}
	return label
}

// grownHolders lists the users of memory that grew between two samples.
func grownHolders(before, after []lasthour.Point) string {
	var list []string
	for i, p := range before {
		switch n := int64(after[i].Value - p.Value); {
		case (p.Plot == plotMemory.title || p.Plot == plotQueues.title) && n >= backlogStep:
			list = append(list, holderName(p.Plot, p.Label)+" +"+mebibytes(n))
		case p.ID == plotConns.id+".all" && n >= herdStep:
			list = append(list, fmt.Sprintf("connections +%d", n))
		case p.Plot == plotBehind.title && n >= behindStep:
			list = append(list, fmt.Sprintf("%s consumers behind +%d", p.Label, n))
		}
	}
	return strings.Join(list, ", ")
}

func (l laggard) String() string {
	text := "at a Unix socket"
	if l.client.IsValid() {
		text = "at " + clientText(l.client, l.remote)
	}
	if l.Name != "" {
		text = fmt.Sprintf("%.60q %s", l.Name, text)
	}
	if l.Grant != "" {
		text += fmt.Sprintf(" (grant %.60q, fleet %s)", l.Grant, l.Fleet)
	}
	return text
}

func (s *sampler) noteBacklog(l *lagReading) {
	if _, ok := s.rose("backlog", l.worst.queuedBytes, backlogStep); ok {
		s.notef("backlog", "The consumer %s has the largest backlog, %s (consumers behind: %d).",
			l.worst, mebibytes(l.worst.queuedBytes), l.count)
	}
}

func (s *sampler) noteLag(surface string, l *lagReading) {
	if _, ok := s.rose("lag."+surface, l.events, lagStep); ok {
		s.notef("backlog", "The %s consumer %s is %d events behind (consumers behind: %d).",
			surface, l.worst, l.events, l.count)
	}
}

func (s *sampler) noteCuts(surface, reason string, total int64) {
	id := "cuts." + surface + reason
	n := s.growth(id, total)
	if _, ok := s.rose(id, n, 1); ok {
		s.notef("disconnect", "The relay ended %d of its %s consumers: %s.", n, surface, reason)
	}
}

func (s *sampler) noteConnections(conns int64) {
	if from, ok := s.rose("opened", conns, herdStep); ok {
		s.notef("connections", "Connections rose from %d to %d.", from, conns)
	}
	closed := max(-s.growth("connections", conns), 0)
	if _, ok := s.rose("closed", closed, herdStep); ok {
		s.notef("connections", "Connections fell from %d to %d.", conns+closed, conns)
	}
}

func (s *sampler) noteCommit(store string, took time.Duration) {
	if _, ok := s.rose("commit."+store, int64(took), slowStep); ok {
		s.notef("store", "A commit of the %s store took at least %v.", store, took.Truncate(time.Millisecond))
	}
}

func (s *sampler) noteStuck(p *loopProbe) {
	id, silent := strconv.Itoa(p.w.Loop().ID), s.now.Sub(cmp.Or(p.askedAt, s.now))
	if _, ok := s.rose("loop."+id, int64(silent), slowStep); ok {
		s.notef("loop", "Loop %s has not responded for %v.", id, silent.Round(time.Second))
	}
}
