package monitor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// kernelProbes is how many sockets one look checks for a backlog that is still
// entirely in the kernel.
const kernelProbes = 1000

var consumerTable = adminapi.Table{ID: "consumers", Title: "Slowest consumers", Columns: []adminapi.Column{
	{ID: "client", Label: "Client", Unit: adminapi.Text},
	{ID: "name", Label: "Name", Unit: adminapi.Text},
	{ID: "lag", Label: "Events behind", Unit: adminapi.Count},
	{ID: "unsent", Label: "Unsent", Unit: adminapi.Bytes},
	{ID: "kernel", Label: "In kernel", Unit: adminapi.Bytes},
	{ID: "stalled", Label: "Stalled", Unit: adminapi.Seconds},
	{ID: "kind", Label: "Kind", Unit: adminapi.Text},
	{ID: "grant", Label: "Grant", Unit: adminapi.Text},
	{ID: "filter", Label: "Filter", Unit: adminapi.Text},
	{ID: "age", Label: "Connected", Unit: adminapi.Seconds},
}}

// listedConsumer is a consumer with its loop's index.
type listedConsumer struct {
	*serve.Listed
	loop int
}

func (c listedConsumer) waitsInRelay() bool { return c.CatchingUp || c.LagEvents+c.QueuedBytes > 0 }

func (m *Monitor) fillConsumers(ctx context.Context, t *adminapi.Table, fleet string) error {
	list, total, missing := m.askSlowest(ctx, fleet)
	t.Total = total
	slices.SortFunc(list, func(a, b listedConsumer) int {
		return cmp.Or(serve.CompareBacklog(&a.Consumer, &b.Consumer), cmp.Compare(a.loop, b.loop), cmp.Compare(a.ID, b.ID))
	})
	switch {
	case missing > 0:
		t.Note = fmt.Sprintf("Incomplete: %d of %d event loops did not answer.", missing, len(m.Workers))
	case len(list) == 0:
		t.Note = "No consumer is connected."
	case !slices.ContainsFunc(list, listedConsumer.waitsInRelay):
		t.Note = "No events are waiting in the relay."
	}
	for _, c := range list[:min(len(list), report.TopRows)] {
		id := m.consumerPrefix(c.loop) + strconv.FormatUint(c.ID, 10)
		t.Rows = append(t.Rows, adminapi.Row{
			Key: id,
			Cells: []any{
				report.ClientText(c.Client, c.Remote), report.TextCell(c.Name), admin.LagCell(c.LagEvents, c.CatchingUp),
				c.QueuedBytes, c.UnackedBytes, c.Stalled.Seconds(),
				listedKind(c.Listed), report.GrantCell(c.Identity), listedFilters(c.Listed), c.Age.Seconds(),
			},
			Actions: []adminapi.Action{{
				Name: adminapi.Disconnect, Label: "Disconnect", Target: id,
				Confirm: "Disconnect " + listedText(c.Listed) + "? It can reconnect and resume.",
			}},
		})
	}
	return nil
}

// askSlowest returns each loop's slowest consumers, how many consumers the loops have
// in all, and how many loops did not answer.
func (m *Monitor) askSlowest(ctx context.Context, fleet string) (list []listedConsumer, total, missing int) {
	type part struct {
		serve.Slowest
		loop int
	}
	parts, missing := gatherLists(ctx, m.loops, func(ctx context.Context, w *serve.Worker, answer func([]part)) {
		w.SurveySlowest(report.TopRows, kernelProbes/len(m.Workers)+1, fleet).Run(ctx, func(slowest serve.Slowest) {
			answer([]part{{slowest, w.Loop().ID}})
		})
	})
	for _, p := range parts {
		total += p.Total
		for i := range p.Top {
			list = append(list, listedConsumer{&p.Top[i], p.loop})
		}
	}
	return list, total, missing
}

// consumerPrefix begins the IDs of a loop's consumers. It includes the relay's
// start time, so that an ID from before a restart names nobody.
func (m *Monitor) consumerPrefix(loop int) string {
	return fmt.Sprintf("%x-%d-", m.Started.UnixNano(), loop)
}

// disconnect ends a consumer of fleet ("" for any), and says whom and of which fleet.
func (m *Monitor) disconnect(ctx context.Context, fleet, id string) (outcome, itsFleet string, err error) {
	for i := range m.loops {
		rest, ok := strings.CutPrefix(id, m.consumerPrefix(i))
		serial, err := strconv.ParseUint(rest, 10, 64)
		if !ok || err != nil {
			continue
		}
		ended, err := Gather(ctx, m.loops[i:i+1], func(w *serve.Worker) *serve.Listed {
			if c, ok := w.Disconnect(serial, fleet); ok {
				return &c
			}
			return nil
		})
		if err != nil {
			return "", "", err
		}
		if c := ended[0]; c != nil {
			return "Disconnected " + listedText(c) + ".", c.Fleet, nil
		}
	}
	return "", "", report.RefusedError("That consumer is not connected.")
}

func listedKind(c *serve.Listed) string {
	switch {
	case c.Surface != "aep":
		return c.Surface
	case c.WebSocket:
		return "websocket"
	}
	return "sse"
}

func listedText(c *serve.Listed) string {
	return report.ClientText(c.Client, c.Remote) + " (" + report.JoinKnown(", ", listedKind(c), report.TextCell(c.Name), report.GrantCell(c.Identity)) + ")"
}

func listedFilters(c *serve.Listed) string {
	texts := make([]string, len(c.Filters))
	for i, filter := range c.Filters {
		if texts[i] = report.TextCell(filter); texts[i] == "{}" {
			texts[i] = "all"
		}
	}
	return report.TextCell(strings.Join(texts, " | ")) + admin.DelayText(c.Delay)
}
