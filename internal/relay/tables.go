package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	// tableRows bounds a ranking, listRows a table that is usually complete.
	tableRows = 20
	listRows  = 100
	// cellBytes bounds a client's text in a cell.
	cellBytes = 200
)

// Tables implements admin.TableSource. One fleet has only consumers and sessions.
func (r *Relay) Tables(ctx context.Context, fleet string) (adminapi.Tables, error) {
	if !r.listening.Load() {
		return adminapi.Tables{}, errors.New("the relay is starting")
	}
	tables := []adminapi.Table{r.consumerTable(ctx, fleet)}
	if fleet == "" {
		tables = append(tables, r.reasonTables()...)
	}
	if r.cfg.Serves(config.SurfaceAEP) {
		tables = append(tables, r.sessionTable(fleet))
	}
	if fleet == "" {
		tables = append(tables, r.storeTables(ctx)...)
	}
	return adminapi.Tables{Now: time.Now().UnixMilli(), Tables: tables}, nil
}

func (r *Relay) sessionTable(fleet string) adminapi.Table {
	list, total := r.surface.RecentSessions(fleet, tableRows)
	t := adminapi.Table{
		ID: "sessions", Title: "Recent sessions", Total: total, Note: "Event times are the agents' own.",
		Columns: []adminapi.Column{
			{ID: "session", Label: "Session", Unit: adminapi.Text},
			{ID: "agent", Label: "Agent", Unit: adminapi.Text},
			{ID: "fleet", Label: "Fleet", Unit: adminapi.Text},
			{ID: "events", Label: "Events", Unit: adminapi.Count},
			{ID: "bytes", Label: "Size", Unit: adminapi.Bytes},
			{ID: "type", Label: "Last event", Unit: adminapi.Text},
			{ID: "last", Label: "Event time", Unit: adminapi.Time},
		},
	}
	for _, s := range list {
		t.Rows = append(t.Rows, adminapi.Row{Key: strconv.FormatUint(uint64(s.Created), 10), Cells: []any{
			textCell(s.Name), textCell(s.Agent), s.Fleet, s.Events, s.Bytes, textCell(s.Type), timeCell(s.Time),
		}})
	}
	return t
}

// reasonTables returns the disconnects and the refusals.
func (r *Relay) reasonTables() []adminapi.Table {
	var ended []serve.Reason
	refused := append(r.tables.overCap.Reasons(), r.surface.Refusals().Reasons()...)
	for _, w := range r.workers {
		ended = append(ended, w.Disconnects().Reasons()...)
		refused = append(refused, w.Refusals().Reasons()...)
	}
	return []adminapi.Table{reasonTable("disconnects", "Disconnects", ended), reasonTable("refusals", "Refusals", refused)}
}

func reasonTable(id, title string, parts []serve.Reason) adminapi.Table {
	reasons := mergeReasons(parts)
	t := adminapi.Table{
		ID: id, Title: title, Total: len(reasons), Note: "Counted since the relay started.",
		Columns: []adminapi.Column{
			{ID: "reason", Label: "Reason", Unit: adminapi.Text},
			{ID: "count", Label: "Count", Unit: adminapi.Count},
			{ID: "last", Label: "Last", Unit: adminapi.Time},
			{ID: "examples", Label: "Last examples", Unit: adminapi.Text},
		},
	}
	for _, reason := range reasons[:min(len(reasons), listRows)] {
		var lines []string
		for i := range reason.Examples {
			lines = append(lines, exampleText(&reason.Examples[i]))
		}
		t.Rows = append(t.Rows, adminapi.Row{Key: reason.Name, Cells: []any{
			reason.Name, reason.Count, timeCell(reason.Examples[0].At), strings.Join(slices.Compact(lines), "\n"),
		}})
	}
	return t
}

// mergeReasons adds up equal reasons. Reasons and examples come latest first.
func mergeReasons(parts []serve.Reason) (merged []*serve.Reason) {
	byName := map[string]*serve.Reason{}
	for _, part := range parts {
		sum := byName[part.Name]
		if sum == nil {
			sum = &serve.Reason{Name: part.Name}
			byName[part.Name], merged = sum, append(merged, sum)
		}
		sum.Count += part.Count
		sum.Examples = append(sum.Examples, part.Examples...)
		slices.SortFunc(sum.Examples, func(a, b serve.Example) int { return b.At.Compare(a.At) })
		sum.Examples = sum.Examples[:min(len(sum.Examples), serve.TallyExamples)]
	}
	slices.SortFunc(merged, func(a, b *serve.Reason) int {
		return cmp.Or(b.Examples[0].At.Compare(a.Examples[0].At), cmp.Compare(a.Name, b.Name))
	})
	return merged
}

func exampleText(e *serve.Example) string {
	var client, unsent string
	if e.Client.IsValid() {
		client = e.Client.String()
	}
	if e.QueuedBytes > 0 {
		unsent = fmt.Sprintf("%d bytes unsent", e.QueuedBytes)
	}
	return joinKnown(": ", joinKnown(", ", client, e.Surface, textCell(e.Name), grantCell(e.Identity), unsent), textCell(e.Detail))
}

// grantCell returns "fleet/grant", or only the name of a grant for all fleets.
func grantCell(who serve.Identity) string {
	return textCell(joinKnown("/", strings.TrimPrefix(who.Fleet, "*"), who.Grant))
}

// clientText returns the address that a trusted proxy named, or else remote.
func clientText(client netip.Addr, remote netip.AddrPort) string {
	switch {
	case !client.IsValid():
		return "Unix socket"
	case client == remote.Addr():
		return remote.String()
	}
	return client.String()
}

// joinKnown joins the parts that are not empty.
func joinKnown(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// The parts of a URL that may hold credentials. Truncation may have removed the "@".
var (
	urlUser  = regexp.MustCompile(`://[^/?\s"]*(@|\.\.\.|…)`)
	urlQuery = regexp.MustCompile(`(://[^?\s"]*\?)[^\s"]*`)
)

// textCell makes a client's text one short, printable line, and masks the
// credentials of URLs such as an event's source.
func textCell(s string) string {
	s = termsafe.Replace(termsafe.Truncate(s, cellBytes, "…"), utf8.RuneError)
	return urlQuery.ReplaceAllString(urlUser.ReplaceAllString(s, "://***$1"), "$1***")
}

func timeCell(t time.Time) int64 { return max(t.UnixMilli(), 0) }
