package relay

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	// kernelProbes is how many sockets one look checks for a backlog that is still
	// entirely in the kernel.
	kernelProbes = 1000
	// loopWait is how long the table waits for a loop that is stuck.
	loopWait = time.Second
)

var consumerColumns = []adminapi.Column{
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
}

// listedConsumer is a consumer with its loop's index.
type listedConsumer struct {
	*serve.Listed
	loop int
}

func (r *Relay) consumerTable(ctx context.Context, fleet string) adminapi.Table {
	t := adminapi.Table{ID: "consumers", Title: "Slowest consumers", Columns: consumerColumns}
	list, missing := r.askSlowest(ctx, fleet)
	slices.SortFunc(list, func(a, b listedConsumer) int {
		return cmp.Or(serve.CompareBacklog(&a.Consumer, &b.Consumer), cmp.Compare(a.loop, b.loop), cmp.Compare(a.ID, b.ID))
	})
	switch {
	case missing > 0:
		t.Note = fmt.Sprintf("Incomplete: %d of %d event loops did not answer.", missing, len(r.workers))
	case len(list) == 0:
		t.Note = "No consumer is connected."
	case list[0].LagEvents+list[0].QueuedBytes == 0:
		t.Note = "No events are waiting in the relay."
	}
	for _, c := range list[:min(len(list), tableRows)] {
		id := r.consumerPrefix(c.loop) + strconv.FormatUint(c.ID, 10)
		t.Rows = append(t.Rows, adminapi.Row{
			Key: id,
			Cells: []any{
				clientText(c.Client, c.Remote), textCell(c.Name), c.LagEvents, c.QueuedBytes, c.UnackedBytes, c.Stalled.Seconds(),
				listedKind(c.Listed), grantCell(c.Identity), listedFilters(c.Listed), c.Age.Seconds(),
			},
			Actions: []adminapi.Action{{
				Name: adminapi.Disconnect, Label: "Disconnect", Target: id,
				Confirm: "Disconnect " + listedText(c.Listed) + "? It can reconnect and resume.",
			}},
		})
	}
	return t
}

// askSlowest returns each loop's slowest consumers, and how many loops did not
// answer.
func (r *Relay) askSlowest(ctx context.Context, fleet string) (list []listedConsumer, missing int) {
	return gather(ctx, r.workers, loopWait, func(w *serve.Worker) (part []listedConsumer) {
		for _, c := range w.Slowest(tableRows, kernelProbes/len(r.workers)+1, fleet) {
			part = append(part, listedConsumer{&c, w.Loop().ID})
		}
		return part
	})
}

// consumerPrefix begins the IDs of a loop's consumers. It includes the relay's
// start time, so that an ID from before a restart names nobody.
func (r *Relay) consumerPrefix(loop int) string {
	return fmt.Sprintf("%x-%d-", r.started.UnixNano(), loop)
}

// disconnect ends a consumer of fleet ("" for any) and describes it. who is "" if
// there is no such consumer.
func (r *Relay) disconnect(ctx context.Context, fleet, id string) (who string, err error) {
	for i, w := range r.workers {
		rest, ok := strings.CutPrefix(id, r.consumerPrefix(i))
		if serial, err := strconv.ParseUint(rest, 10, 64); ok && err == nil {
			return disconnectOn(ctx, w, fleet, serial)
		}
	}
	return "", nil
}

func disconnectOn(ctx context.Context, w *serve.Worker, fleet string, id uint64) (who string, err error) {
	ended := make(chan string, 1)
	err = w.Loop().Post(func() {
		if ctx.Err() != nil {
			return // already reported as failed
		}
		defer close(ended)
		if c, ok := w.Disconnect(id, fleet); ok {
			ended <- listedText(&c)
		}
	})
	if err != nil {
		return "", err
	}
	select {
	case who = <-ended:
		return who, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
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
	return clientText(c.Client, c.Remote) + " (" + joinKnown(", ", listedKind(c), textCell(c.Name), grantCell(c.Identity)) + ")"
}

func listedFilters(c *serve.Listed) string {
	texts := make([]string, len(c.Filters))
	for i, filter := range c.Filters {
		// A selector of one fleet begins with its name, which has a column of its own.
		if texts[i] = textCell(strings.TrimPrefix(filter, c.Fleet)); texts[i] == "{}" {
			texts[i] = "all"
		}
	}
	return textCell(strings.Join(texts, " | "))
}
