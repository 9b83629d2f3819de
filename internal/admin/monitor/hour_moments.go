package monitor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// The least growth that is worth a moment.
const (
	processStep = 16 << 20
	herdStep    = 200 // connections
	behindStep  = 10  // consumers; fewer are explained by the largest backlog
)

func (s *sampler) noteInput(bytes int64) {
	if from, ok := s.Rose("input", bytes, report.HolderStep); ok {
		uploads, _ := gatherLists(context.Background(), s.m.loops, func(ctx context.Context, w *serve.Worker, answer func([]serve.Upload)) {
			w.SurveyUploads().Run(ctx, answer)
		})
		s.m.Note("memory", report.RiseText("Unfinished input", from, bytes)+topUploader(uploads))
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
		bytes[u.Client] += u.Bytes
		if bytes[u.Client] > bytes[top] {
			top = u.Client
		}
	}
	return fmt.Sprintf(" The largest share, about %d%%, comes from %s (connections: %d).",
		100*bytes[top]/total, report.ClientText(top, netip.AddrPort{}), conns[top])
}

// noteMemory explains a rise of the process by what grew in the same time.
func (s *sampler) noteMemory(resident int64) {
	from, ok := s.Rose("resident", resident, processStep)
	if ok {
		s.Note("memory", "%s Meanwhile: %s.", report.RiseText("Process memory", from, resident),
			cmp.Or(grownHolders(s.memoryFrom, s.Points), "no plotted holder grew; see /debug/pprof/heap"))
	}
	if ok || resident == from {
		s.memoryFrom = append(s.memoryFrom[:0], s.Points...)
	}
}

// grownHolders lists the users of memory that grew between two samples.
func grownHolders(before, after []report.Point) string {
	var list []string
	for i, p := range before {
		switch n := int64(after[i].Value - p.Value); {
		case (p.Plot == report.PlotMemory.Title || p.Plot == report.PlotQueues.Title) && n >= report.BacklogStep:
			list = append(list, report.HolderName(p.Plot, p.Label)+" +"+report.Mebibytes(n))
		case p.ID == report.PlotConns.ID+".all" && n >= herdStep:
			list = append(list, fmt.Sprintf("connections +%d", n))
		case p.Plot == report.PlotBehind.Title && n >= behindStep:
			list = append(list, fmt.Sprintf("%s consumers behind +%d", p.Label, n))
		}
	}
	return strings.Join(list, ", ")
}

func (s *sampler) noteConnections(conns int64) {
	if from, ok := s.Rose("opened", conns, herdStep); ok {
		s.Note("connections", "Connections rose from %d to %d.", from, conns)
	}
	closed := max(-s.Growth("connections", conns), 0)
	if _, ok := s.Rose("closed", closed, herdStep); ok {
		s.Note("connections", "Connections fell from %d to %d.", conns+closed, conns)
	}
}

func (s *sampler) noteStuck(p *loopProbe) {
	id, silent := strconv.Itoa(p.id()), s.Now.Sub(cmp.Or(p.askedAt, s.Now))
	if _, ok := s.Rose("loop."+id, int64(silent), report.SlowStep); ok {
		s.Note("loop", "Loop %s has not responded for %v.", id, silent.Round(time.Second))
	}
}
