package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// plot is a panel of docs/deploy/grafana.json.
type plot struct {
	title, unit string
	curves      []curve
}

// curve is one query. If expr is only a metric's name, the metric's type and
// labels determine the query.
type curve struct{ legend, expr string }

var dashboardRows = []struct {
	title     string
	collapsed bool
	plots     []plot
}{
	{"Traffic", false, []plot{
		{"Events in", "cps", []curve{{"accepted", "sluice_ingested_events_total"}, {"refused", "sluice_refused_events_total"}}},
		{"Deliveries", "cps", []curve{{"sent", "sluice_deliveries_total"}, {"shed", "sluice_shed_events_total"}}},
		{"Bytes out", "Bps", []curve{{"sent", "sluice_sent_bytes_total"}, {"saved by compression", "sluice_compression_saved_sent_bytes_total"}}},
		{"Connections", "short", []curve{{"all", "sluice_connections"}, {"streams", "sluice_streams"}, {"WebSockets", "sluice_sockets"}}},
		{"Ingest to last consumer, 99th percentile", "s", []curve{{"", "sluice_loop_delivery_seconds"}}},
		{"Ready", "bool_yes_no", []curve{{"", "sluice_ready"}}},
	}},
	{"Clients", false, []plot{
		{"HTTP responses", "reqps", []curve{{"{{status}}", `sum by (instance, status) (rate(sluice_http_responses_total{surface!="admin"}[$__rate_interval]))`}}},
		{"HTTP errors", "reqps", []curve{{"{{status}} {{surface}} {{route}}", `rate(sluice_http_responses_total{status=~"[45].."}[$__rate_interval]) > 0`}}},
		{"Refusals", "cps", []curve{{"", "sluice_refusals_total"}}},
		{"Consumers behind", "short", []curve{{"over 100 events", behind(100)}, {"over 10,000 events", behind(10000)}}},
		{"Disconnects", "cps", []curve{{"", "sluice_cuts_total"}, {"", "sluice_disconnects_total"}, {"timeout", "sluice_timeouts_total"}}},
		{"Sessions", "short", []curve{{"kept", "sluice_sessions"}, {"limit", "sluice_sessions_limit"}}},
		{"Readers catching up", "short", []curve{{"all", "sluice_cursor_readers_behind"}, {"not gaining", "sluice_cursor_readers_not_gaining"}}},
		{"Furthest reader's lag", "s", []curve{{"", "sluice_cursor_lag_seconds"}}},
		{"Reading from a cursor", "cps", []curve{{"pages of the history", "sluice_cursor_pages_total"}, {"gaps", "sluice_cursor_gaps_total"}}},
	}},
	{"Resources", false, []plot{
		{"Memory", "bytes", []curve{
			{"resident", "process_resident_memory_bytes"},
			{"replay buffers", "sluice_buffered_bytes"},
			{"live window", "sluice_window_bytes"},
			{"pending input", "sluice_held_bytes"},
			{"backlogs", "sluice_consumer_unsent_bytes_sum"},
		}},
		{"Use of limits", "percentunit", []curve{
			{"replay buffers", "sluice_buffered_bytes / sluice_buffered_limit_bytes"},
			{"live window", "sluice_window_bytes / sluice_window_limit_bytes"},
			{"pending input", "sluice_held_bytes / sluice_held_limit_bytes"},
			{"memory", "sluice_memory_needed_bytes / (sluice_memory_limit_bytes > 0)"},
			{"connections", "sluice_connections / sluice_connections_limit"},
			{"open files", "sluice_descriptors_open / sluice_descriptors_limit"},
		}},
		{"Loop load", "percentunit", []curve{{"loop", "sluice_loop_busy_seconds_total"}}},
		{"CPU cores", "short", []curve{{"", "process_cpu_seconds_total"}}},
		{"Commits", "cps", []curve{{"", "sluice_store_commits_total"}}},
		{"Mean commit time", "s", []curve{{"{{store}}", "rate(sluice_store_commit_seconds_total[$__rate_interval]) / rate(sluice_store_commits_total[$__rate_interval])"}}},
		{"Memory and its limit", "bytes", []curve{
			{"used", "sluice_memory_used_bytes"},
			{"needed", "sluice_memory_needed_bytes"},
			{"limit", "sluice_memory_limit_bytes > 0"},
		}},
		{"Memory shortages", "short", []curve{{"short now", "sluice_memory_short"}, {"begun", "increase(sluice_memory_shortages_total[$__rate_interval])"}}},
		{"Held fleets", "s", []curve{{"", "sluice_fleet_held_seconds"}}},
	}},
	{"Grants", true, []plot{
		{"Events by grant", "cps", []curve{{"", "sluice_grant_published_events_total"}}},
		{"Connections by grant", "short", []curve{{"", "sluice_grant_connections"}}},
		{"Refusals by grant", "cps", []curve{{"", "sluice_grant_refusals_total"}}},
	}},
	{"History and cluster", true, []plot{
		{"Appends", "cps", []curve{{"batches", "sluice_history_batches_total"}, {"errors", "sluice_history_append_errors_total"}}},
		{"Waiting", "s", []curve{{"append", "sluice_history_stalled_seconds"}, {"heartbeat", "sluice_cluster_silence_seconds"}}},
		{"Commit wait", "s", []curve{{"", "sluice_history_commit_wait_seconds"}}},
		{"Admission window", "short", []curve{{"", "sluice_admission_window_events"}}},
		{"Bottleneck", "bool_yes_no", []curve{{"", "sluice_ingest_bottleneck"}}},
		{"Checkpoint saves", "cps", []curve{{"complete", "sluice_checkpoint_saves_total"}, {"failed", "sluice_checkpoint_failures_total"}}},
		{"Checkpoint overtaken", "bool_yes_no", []curve{{"", "sluice_checkpoint_overtaken"}}},
		{"Nodes seen", "short", []curve{{"", "sluice_cluster_nodes"}}},
		{"Bucket for the totals", "bool_yes_no", []curve{{"missing", "sluice_cluster_bucket_missing"}, {"full", "sluice_cluster_bucket_full"}}},
	}},
	{"aepws", true, []plot{
		{"Events", "cps", []curve{{"stored", "sluice_aepws_events_total"}, {"sent", "sluice_aepws_deliveries_total"}}},
		{"Failed deliveries", "cps", []curve{{"sent again", "sluice_aepws_redelivered_total"}, {"dead letters", "sluice_aepws_dead_letters_total"}}},
		{"Storage", "bytes", []curve{{"database", "sluice_aepws_file_bytes"}, {"write-ahead log", "sluice_aepws_wal_bytes"}}},
	}},
	{"sync", true, []plot{
		{"Activity", "cps", []curve{{"pushes", "sluice_sync_pushes_total"}, {"pages", "sluice_sync_pages_total"}}},
		{"Refusals", "cps", []curve{{"", "sluice_sync_refused_total"}}},
		{"Storage", "bytes", []curve{{"stored", "sluice_sync_stored_bytes"}, {"write-ahead log", "sluice_sync_wal_bytes"}}},
	}},
	{"firehose", true, []plot{
		{"Frames", "cps", []curve{{"posted", "sluice_firehose_published_total"}, {"from upstream", "sluice_firehose_upstream_published_total"}}},
		{"Consumers", "short", []curve{{"", "sluice_firehose_consumers"}}},
		{"Hosts connected", "bool_yes_no", []curve{{"", "sluice_firehose_upstream_connected"}}},
	}},
}

// behind counts the consumers that lag by more than one of LagBounds. Prometheus 3
// stores the bound with a decimal point.
func behind(events int) string {
	return fmt.Sprintf(`sluice_consumer_lag_events_count - on (job, instance) sluice_consumer_lag_events_bucket{le=~"%d([.]0)?"}`, events)
}

// expand returns the complete query and legend, for the selected relays.
func (list metricList) expand(c curve) curve {
	m := list[c.expr]
	switch m.kind {
	case "counter":
		c.expr = "rate(" + m.name + "[$__rate_interval])"
	case "histogram":
		c.expr = "histogram_quantile(0.99, sum by (instance, le) (rate(" + m.name + "_bucket[$__rate_interval])))"
		m.labels = nil
	}
	for _, label := range m.labels {
		c.legend += " {{" + label + "}}"
	}
	expr := selector.ReplaceAllString(c.expr, `${1}{job=~"$$job",instance=~"$$instance",$2}`)
	return curve{strings.TrimSpace(c.legend + " {{instance}}"), strings.ReplaceAll(expr, ",}", "}")}
}

// curves returns every query of the dashboard.
func (list metricList) curves() (all []curve) {
	for _, row := range dashboardRows {
		for _, p := range row.plots {
			for _, c := range p.curves {
				all = append(all, list.expand(c))
			}
		}
	}
	return all
}

var dataSource = object{"type": "prometheus", "uid": "${datasource}"}

func (list metricList) panel(p plot, id int, position object) object {
	var targets []object
	var help []string
	for i, c := range p.curves {
		c = list.expand(c)
		targets = append(targets, object{"refId": string(rune('A' + i)), "expr": c.expr, "legendFormat": c.legend})
		help = append(help, list.describe(c.expr)...)
	}
	return object{
		"id": id, "type": "timeseries", "title": p.title, "description": strings.Join(slices.Compact(help), "\n\n"),
		"gridPos": position, "datasource": dataSource, "targets": targets,
		"fieldConfig": object{"defaults": object{"unit": p.unit, "min": 0}, "overrides": []object{}},
	}
}

// panels lays the plots out in three columns. Grafana expects the panels of a
// collapsed row inside it, and those of an open row after it.
func (list metricList) panels() (all []object) {
	const columns, size = 3, 8
	y := 0
	for r, row := range dashboardRows {
		id := 100 * (r + 1)
		header := object{
			"id": id, "type": "row", "title": row.title, "collapsed": row.collapsed, "panels": []object{},
			"gridPos": object{"x": 0, "y": y, "w": columns * size, "h": 1},
		}
		all = append(all, header)
		y++
		var panels []object
		for i, p := range row.plots {
			panels = append(panels, list.panel(p, id+1+i, object{"x": i % columns * size, "y": y + i/columns*size, "w": size, "h": size}))
		}
		if row.collapsed {
			header["panels"] = panels
			continue
		}
		all = append(all, panels...)
		y += (len(panels) + columns - 1) / columns * size
	}
	return all
}

// variables are the labels that select relays, and the series that supply their values.
var variables = []struct{ label, series string }{{"job", "sluice_ready"}, {"instance", `sluice_ready{job=~"$job"}`}}

func TestDashboardIsCurrent(t *testing.T) {
	choices := []object{{"name": "datasource", "label": "data source", "type": "datasource", "query": "prometheus"}}
	for _, v := range variables {
		choices = append(choices, object{
			"name": v.label, "type": "query", "datasource": dataSource, "query": "label_values(" + v.series + ", " + v.label + ")",
			"refresh": 2, "sort": 1, "multi": true, "includeAll": true, "current": object{"text": "All", "value": "$__all"},
		})
	}
	wantGenerated(t, deployDir+"grafana.json", indentedJSON(t, object{
		"uid": "sluice", "title": "Sluice", "description": "Generated: " + updateCommand, "tags": []string{"sluice"},
		"schemaVersion": 36, "editable": true, "graphTooltip": 1, "refresh": "30s", "time": object{"from": "now-1h", "to": "now"},
		"templating": object{"list": choices}, "panels": queryableMetrics(t).panels(),
	}))
}

func TestLagQuerySelectsOneBucket(t *testing.T) {
	var tests []object
	for _, format := range []string{"%.0f", "%.1f"} { // Prometheus 2 and 3
		input := []object{{"series": "sluice_consumer_lag_events_count", "values": "100000"}}
		for _, bound := range LagBounds {
			le := fmt.Sprintf(format, bound)
			input = append(input, object{"series": `sluice_consumer_lag_events_bucket{le="` + le + `"}`, "values": le})
		}
		tests = append(tests, object{
			"interval": "1m", "input_series": input,
			"promql_expr_test": []object{{"expr": behind(100), "exp_samples": []object{{"labels": "{}", "value": 99900}}}},
		})
	}
	promtool(t, "", "test", "rules", tempYAML(t, object{"tests": tests}))
}
