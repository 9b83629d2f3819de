package firehose

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// upstreamRoutes implements firehoseserver.Upstream, translating the manager's errors
// for the client (F70).
type upstreamRoutes struct{ m *upstream.Manager }

// RepoStatus implements firehoseserver.Upstream.
func (u upstreamRoutes) RepoStatus(did string) (firehoseserver.RepoStatus, bool, error) {
	s, known, err := u.m.RepoStatus(did)
	return firehoseserver.RepoStatus{DID: s.DID, Active: s.Active, Status: s.Status, Rev: s.Rev}, known, requestError(err)
}

// Account implements firehoseserver.Upstream.
func (u upstreamRoutes) Account(did, action string) error {
	return requestError(u.m.Account(did, action))
}

// Host implements firehoseserver.Upstream.
func (u upstreamRoutes) Host(hostname, action string) error {
	return requestError(u.m.Host(hostname, action))
}

// faults maps errors caused by the client to their names in responses.
var faults = []struct {
	err  error
	name string
}{
	{upstream.ErrBadHostname, "InvalidRequest"},
	{upstream.ErrBadDID, "InvalidRequest"},
	{upstream.ErrBadAction, "InvalidRequest"},
	{upstream.ErrTooManyHosts, "InvalidRequest"},
	{upstream.ErrUnknownHost, "HostNotFound"},
	{upstream.ErrUnknownAccount, "RepoNotFound"},
	{upstream.ErrBanned, "HostBanned"},
}

// requestError converts an error caused by the client to a
// firehoseserver.RequestError.
func requestError(err error) error {
	if errors.Is(err, upstream.ErrState) {
		return firehoseserver.ErrPhase
	}
	for _, f := range faults {
		if errors.Is(err, f.err) {
			return &firehoseserver.RequestError{Name: f.name, Message: err.Error()}
		}
	}
	return err
}

// The operator's actions. Their target is a host.
const (
	actionConnect = "connect-host"
	actionBan     = "ban-host"
	actionUnban   = "unban-host"
)

const banNote = " The ban lasts until you lift it, even across restarts."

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
		{Name: actionConnect, Label: "Connect a host", Confirm: "Follow this host?", Input: "Host name"},
		{Name: actionBan, Label: "Ban a host", Confirm: "Disconnect and ban this host?" + banNote, Input: "Host name"},
	},
}

func (r *running) fillHosts(_ context.Context, t *adminapi.Table, _ string) error {
	hosts := r.upstream.Stats().Hosts
	slices.SortStableFunc(hosts, func(a, b upstream.HostStats) int {
		return cmp.Or(cmp.Compare(b.FailuresInRow, a.FailuresInRow), cmp.Compare(b.Frames, a.Frames))
	})
	for i := range min(len(hosts), report.ListRows) {
		t.Rows = append(t.Rows, hostRow(&hosts[i]))
	}
	t.Total = len(hosts)
	return nil
}

func hostRow(h *upstream.HostStats) adminapi.Row {
	button := func(name, label string) adminapi.Action {
		return adminapi.Action{Name: name, Label: label, Confirm: label + " " + h.Hostname + "?", Target: h.Hostname}
	}
	status, actions := h.Status, []adminapi.Action{button(actionConnect, "Connect"), button(actionBan, "Ban")}
	actions[1].Confirm += banNote
	switch {
	case h.Status == state.Banned:
		actions = []adminapi.Action{button(actionUnban, "Unban")}
		actions[0].Confirm += " It stays offline until you connect it or the relay restarts."
	case h.Connected:
		status, actions = status+", connected", actions[1:]
	default:
		status += ", not connected"
	}
	return adminapi.Row{
		Key: h.Hostname, Actions: actions,
		Cells: []any{report.TextCell(h.Hostname), status, h.FailuresInRow, h.Frames, h.Published, h.AccountCount, report.TextCell(h.LastError)},
	}
}

// hostActions returns the operator's actions. m is nil if no host is followed.
func hostActions(m *upstream.Manager) map[string]report.Action {
	action := func(do func(*upstream.Manager, string) error, did string) report.Action {
		return func(_ context.Context, host string) (string, error) { return actOnHost(m, host, do, did) }
	}
	return map[string]report.Action{
		actionConnect: action((*upstream.Manager).Connect, "Connecting to "),
		actionBan:     action((*upstream.Manager).Ban, "Banned "),
		actionUnban:   action((*upstream.Manager).Unban, "Lifted the ban on "),
	}
}

// actOnHost applies one of the manager's operations to a firehose host (F70).
func actOnHost(m *upstream.Manager, host string, do func(*upstream.Manager, string) error, did string) (string, error) {
	if m == nil {
		return "", report.RefusedError("This relay follows no firehose hosts (FIREHOSE_UPSTREAMS).")
	}
	if _, _, err := upstream.ParseUpstream(host); err != nil {
		// The outcome is logged, and err would quote a pasted URL, perhaps with a token in its query.
		return "", report.RefusedError("That is not a valid host name. Enter NAME, wss://NAME or ws://localhost:PORT, without a user or a path. " +
			"NAME is a domain name with a dot, and has no port.")
	}
	err := do(m, host)
	if errors.Is(err, upstream.ErrBanned) {
		return "", report.RefusedError(host + " is banned. Unban it first.")
	}
	err = requestError(err)
	switch refused, ok := errors.AsType[*firehoseserver.RequestError](err); {
	case errors.Is(err, firehoseserver.ErrPhase):
		return "", errors.New("the firehose is not running")
	case ok:
		return "", report.RefusedError(strings.ReplaceAll(refused.Message, "upstream: ", ""))
	case err != nil:
		return "", err
	}
	return did + host + ".", nil
}
