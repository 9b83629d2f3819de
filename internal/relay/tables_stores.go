package relay

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// storeTables returns the tables of the stores and the cluster that are in use.
func (r *Relay) storeTables(ctx context.Context) (tables []adminapi.Table) {
	if r.syncStore != nil {
		tables = append(tables, r.tables.owners.fill(ctx, ownerTable, r.ownerRows))
	}
	if r.firehose != nil && r.firehose.upstream != nil {
		tables = append(tables, r.tables.hosts.fill(ctx, hostTable, r.hostRows))
	}
	if r.aepws != nil {
		tables = append(tables, r.tables.letters.fill(ctx, letterTable, r.letterRows))
	}
	if nodes := r.nodes(); nodes != nil {
		tables = append(tables, nodeTable(nodes.List()))
	}
	return tables
}

var ownerTable = adminapi.Table{
	ID: "owners", Title: "Sync owners", Note: "Largest first.",
	Columns: []adminapi.Column{
		{ID: "owner", Label: "Owner", Unit: adminapi.Text},
		{ID: "bytes", Label: "Size", Unit: adminapi.Bytes},
		{ID: "events", Label: "Events", Unit: adminapi.Count},
		{ID: "blobs", Label: "Blobs", Unit: adminapi.Count},
		{ID: "state", Label: "State", Unit: adminapi.Text},
		{ID: "created", Label: "Created", Unit: adminapi.Time},
	},
	Actions: []adminapi.Action{{
		Name: adminapi.Compact, Label: "Compact", Confirm: "Compact the sync store? Superseded events are deleted permanently.",
	}},
}

func (r *Relay) ownerRows() (rows []adminapi.Row, total int, err error) {
	owners, err := r.syncStore.LargestOwners(tableRows)
	for _, o := range owners {
		status := "open"
		if o.ClosedAt != "" {
			status = "closed"
		}
		created, _ := time.Parse(time.RFC3339, o.CreatedAt) // an imported row may have none
		rows = append(rows, adminapi.Row{Key: o.ID, Cells: []any{textCell(o.ID), o.Bytes, o.Events, o.Blobs, status, timeCell(created)}})
	}
	return rows, max(len(rows), int(r.syncStore.Stats().Owners)), err
}

var hostTable = adminapi.Table{
	ID: "hosts", Title: "Firehose hosts", Note: "Failing hosts first, then the busiest.",
	Columns: []adminapi.Column{
		{ID: "host", Label: "Host", Unit: adminapi.Text},
		{ID: "status", Label: "Status", Unit: adminapi.Text},
		{ID: "failures", Label: "Failures in a row", Unit: adminapi.Count},
		{ID: "frames", Label: "Received", Unit: adminapi.Count},
		{ID: "published", Label: "Published", Unit: adminapi.Count},
		{ID: "accounts", Label: "Accounts", Unit: adminapi.Count},
		{ID: "error", Label: "Last error", Unit: adminapi.Text},
	},
	Actions: []adminapi.Action{
		{Name: adminapi.ConnectHost, Label: "Connect a host", Confirm: "Follow this host?", Input: "Host name"},
		{Name: adminapi.BanHost, Label: "Ban a host", Confirm: "Disconnect and ban this host?", Input: "Host name"},
	},
}

func (r *Relay) hostRows() (rows []adminapi.Row, total int, err error) {
	hosts := r.firehose.upstream.Stats().Hosts
	slices.SortStableFunc(hosts, func(a, b upstream.HostStats) int {
		return cmp.Or(cmp.Compare(b.FailuresInRow, a.FailuresInRow), cmp.Compare(b.Frames, a.Frames))
	})
	for i := range min(len(hosts), listRows) {
		rows = append(rows, hostRow(&hosts[i]))
	}
	return rows, len(hosts), nil
}

func hostRow(h *upstream.HostStats) adminapi.Row {
	button := func(name, label string) adminapi.Action {
		return adminapi.Action{Name: name, Label: label, Confirm: label + " " + h.Hostname + "?", Target: h.Hostname}
	}
	status, actions := h.Status, []adminapi.Action{button(adminapi.ConnectHost, "Connect"), button(adminapi.BanHost, "Ban")}
	switch {
	case h.Status == state.Banned:
		actions = []adminapi.Action{button(adminapi.UnbanHost, "Unban")}
		actions[0].Confirm += " It stays offline until you connect it or the relay restarts."
	case h.Connected:
		status, actions = status+", connected", actions[1:]
	default:
		status += ", not connected"
	}
	return adminapi.Row{
		Key: h.Hostname, Actions: actions,
		Cells: []any{textCell(h.Hostname), status, h.FailuresInRow, h.Frames, h.Published, h.AccountCount, textCell(h.LastError)},
	}
}

var letterTable = adminapi.Table{
	ID: "dead-letters", Title: "Dead letters", Note: "The latest events that an aepws subscriber never acknowledged.",
	Columns: []adminapi.Column{
		{ID: "stored", Label: "Stored", Unit: adminapi.Time},
		{ID: "event", Label: "Event", Unit: adminapi.Text},
		{ID: "subscription", Label: "Subscription", Unit: adminapi.Text},
		{ID: "fleet", Label: "Fleet", Unit: adminapi.Text},
		{ID: "tenant", Label: "Tenant", Unit: adminapi.Text},
	},
}

func (r *Relay) letterRows() (rows []adminapi.Row, total int, err error) {
	letters, err := r.aepws.log.DeadLetterHeads(tableRows)
	for _, l := range letters {
		rows = append(rows, adminapi.Row{Key: strconv.FormatInt(l.Number, 10), Cells: []any{
			timeCell(l.StoredAt), textCell(l.Original), textCell(l.Subscription), cmp.Or(l.Fleet, auth.DefaultFleet), textCell(l.Tenant),
		}})
	}
	return rows, 0, err
}

func nodeTable(nodes []cluster.Node) adminapi.Table {
	t := adminapi.Table{
		ID: "nodes", Title: "Cluster nodes", Total: len(nodes), Note: "As of each node's last heartbeat.",
		Columns: []adminapi.Column{
			{ID: "node", Label: "Node", Unit: adminapi.Text},
			{ID: "host", Label: "Host", Unit: adminapi.Text},
			{ID: "version", Label: "Version", Unit: adminapi.Text},
			{ID: "reached", Label: "Log position", Unit: adminapi.Text}, // never rounded
			{ID: "last", Label: "Heartbeat", Unit: adminapi.Time},
		},
	}
	for _, n := range nodes[:min(len(nodes), listRows)] {
		name := textCell(n.ID)
		if n.Self {
			name += " (this node)"
		}
		t.Rows = append(t.Rows, adminapi.Row{Key: n.ID, Cells: []any{
			name, textCell(n.Host), textCell(n.Version), strconv.FormatUint(n.Reached, 10), timeCell(n.LastBeat),
		}})
	}
	return t
}
