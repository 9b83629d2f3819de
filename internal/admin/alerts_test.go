package admin

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// alert is a rule of docs/deploy/alerts.yml and its unit test.
type alert struct {
	name, severity, wait string
	expr, summary        string
	// series must leave the alert quiet with the first values and fire it with the
	// second, in promtool's notation with one sample a minute.
	series, quiet, firing string
}

const (
	critical = "critical"
	warning  = "warning"

	certExpiry = "sluice_tls_certificate_expiry_timestamp_seconds"
)

// rising is an alert on any increase of a counter.
func rising(name, severity, counter, summary string) alert {
	return alert{name, severity, "0m", "increase(" + counter + "[10m]) > 0", summary, counter, "7+0x20", "7+0x15 8+0x4"}
}

// nearLimit is an alert on a gauge above 80% of its limit.
func nearLimit(name, gauge, limit, summary string) alert {
	return alert{name, warning, "5m", gauge + " / " + limit + " > 0.8", summary, gauge, "79+0x20", "81+0x20"}
}

var alerts = []alert{
	{
		"Down", critical, "2m", `up{job="sluice"} == 0`, "The relay is down, unreachable or has a stuck loop.",
		`up{job="sluice"}`, "1+0x19 0", "0+0x20",
	},
	{
		"NotScraped", warning, "5m", `absent(up{job="sluice"})`, "Prometheus has no target in the job sluice.",
		`up{job="sluice"}`, "0+0x20", "1 stale",
	},
	{
		"NotReady", critical, "2m", `sluice_ready == 0`, "The relay is not ready. /readyz on the admin listener says why.",
		`sluice_ready`, "1+0x19 0", "0+0x20",
	},
	{
		"Restarting", warning, "0m", `changes(process_start_time_seconds{job="sluice"}[15m]) > 2`, "The relay keeps restarting.",
		`process_start_time_seconds{job="sluice"}`, "1+0x15 900+0x4", "0+60x20",
	},
	rising("Panic", warning, "sluice_loop_panics_total", "Loop {{ $labels.loop }} recovered from a panic. The log has the stack."),
	{
		"LoopSaturated", warning, "10m", `rate(sluice_loop_busy_seconds_total[5m]) > 0.9`, "Loop {{ $labels.loop }} is over 90% busy.",
		`sluice_loop_busy_seconds_total`, "0+50x20", "0+58x20",
	},
	{
		"DeliverySlow", warning, "10m", `rate(sluice_loop_delivery_seconds_sum[5m]) / rate(sluice_loop_delivery_seconds_count[5m]) > 0.5`,
		"Loop {{ $labels.loop }} takes over 0.5 s on average to deliver events.",
		`sluice_loop_delivery_seconds_sum`, "0+4x20", "0+6x20",
	},
	nearLimit("ConnectionsNearLimit", "sluice_connections", "sluice_connections_limit", "Connections are above 80% of SLUICE_MAX_CONNS."),
	nearLimit("DescriptorsNearLimit", "sluice_descriptors_open", "sluice_descriptors_limit", "Open files are above 80% of ulimit -n."),
	rising("AcceptQueueOverflows", warning, "sluice_accept_overflows_total", "New clients had to wait for a full accept queue. Raise net.core.somaxconn."),
	{
		"DrainTooShort", warning, "5m", `sluice_drain_needed_seconds > sluice_drain_seconds`, "A shutdown could not close all connections in time. Raise SLUICE_DRAIN.",
		`sluice_drain_needed_seconds`, "10+0x20", "11+0x20",
	},
	nearLimit("InputNearLimit", "sluice_held_bytes", "sluice_held_limit_bytes", "Pending input is above 80% of its limit. Posts will get 503."),
	{
		"MemoryNearLimit", warning, "10m", `sluice_memory_needed_bytes / (sluice_memory_limit_bytes > 0) > 0.7`,
		"The relay needs over 70% of its memory limit, and will soon refuse connections. Raise the limit.",
		`sluice_memory_needed_bytes`, "69+0x20", "71+0x20",
	},
	rising("MemoryWasShort", warning, "sluice_memory_shortages_total", "The relay ran short of memory. Raise the limit, or find the slow readers at /consumers on the admin listener."),
	{
		"MemoryShort", critical, "2m", `sluice_memory_short == 1`, "The relay refuses all new connections for lack of memory. Raise the limit.",
		`sluice_memory_short`, "0+0x19 1", "1+0x20",
	},
	{
		// A full history is normal, and so is a wait during a burst.
		"FleetHeld", warning, "5m", `sluice_fleet_held_seconds{for!="history"} > 3`,
		"The fleet {{ $labels.fleet }} keeps being held for {{ $labels.for }}. sluice doctor says what to do.",
		`sluice_fleet_held_seconds{fleet="blue",for="events"}`, "1+0x19 30", "0+60x20",
	},
	{
		"FleetRefused", warning, "10m", `rate(sluice_fleet_held_total{for=~"bodies|filters"}[5m]) > 0`,
		"The fleet {{ $labels.fleet }} keeps being refused, because its {{ $labels.for }} fill its share of memory.",
		`sluice_fleet_held_total{fleet="blue",for="filters"}`, "0+0x17 9+0x2", "0+1x20",
	},
	{
		"ServerErrors", warning, "10m", `sum without (status) (rate(sluice_http_responses_total{status=~"5..",surface!="admin",route!="/readyz"}[5m])) > 0.05`,
		"Requests to {{ $labels.route }} ({{ $labels.surface }}) keep failing with 5xx.",
		`sluice_http_responses_total{status="503",surface="aep",route="/events"}`, "0+1x20", "0+6x20",
	},
	{
		"Unauthorized", warning, "10m", `sum without (status) (rate(sluice_http_responses_total{status=~"401|403",route!="other"}[5m])) > 0.1`,
		"Requests to {{ $labels.route }} ({{ $labels.surface }}) keep getting 401 or 403.",
		`sluice_http_responses_total{status="401",surface="aep",route="/events"}`, "0+1x20", "0+12x20",
	},
	{
		"IssuerKeysFailing", warning, "5m", `sluice_issuer_keys_failing == 1`, "The relay cannot load the keys of {{ $labels.issuer }}, so it misses new and withdrawn ones. The log says why.",
		`sluice_issuer_keys_failing{issuer="sluice"}`, "0+0x19 1", "1+0x20",
	},
	{
		"ReloadFailing", warning, "2m", `sluice_reload_failing == 1`, "The relay cannot reload its {{ $labels.kind }} and still uses the old file. The log says why.",
		`sluice_reload_failing{kind="tokens"}`, "0+0x19 1", "1+0x20",
	},
	{
		"CertificateExpiring", warning, "10m", certExpiry + ` - time() < clamp_max(sluice_tls_certificate_lifetime_seconds / 4, 14 * 86400)`,
		"The certificate for {{ $labels.name }} is overdue for renewal.", certExpiry, "1300000+0x20", "1200000+0x20",
	},
	{
		"CertificateInvalid", critical, "10m", certExpiry + ` < time()`, "The certificate for {{ $labels.name }} is missing or has expired. The log says why.",
		certExpiry, "0+0x5 7776000+0x14", "0+0x20",
	},
	{
		"HandshakesEvicted", warning, "10m", `rate(sluice_tls_handshakes_total{result="evicted"}[5m]) > 0`, "Unfinished TLS handshakes keep filling their limit. Set SLUICE_MAX_CONNS_PER_IP.",
		`sluice_tls_handshakes_total{result="evicted"}`, "0+0x17 9+0x2", "0+1x20",
	},
	{
		"ProxyHeadersInvalid", warning, "10m", `rate(sluice_proxy_protocol_refusals_total{reason="invalid"}[5m]) > 0`, "A trusted proxy keeps connecting without a valid PROXY header.",
		`sluice_proxy_protocol_refusals_total{reason="invalid"}`, "0+0x17 9+0x2", "0+1x20",
	},
	{
		"EventsRefused", warning, "10m", `rate(sluice_refused_events_total[5m]) > 0`, "A publisher keeps sending events that are refused. The log names it.",
		`sluice_refused_events_total`, "0+0x17 9+0x2", "0+1x20",
	},
	{
		"EventsShed", warning, "10m", `rate(sluice_shed_events_total[5m]) > 0`, "Slow consumers keep missing events. The admin listener lists them.",
		`sluice_shed_events_total`, "0+0x17 9+0x2", "0+1x20",
	},
	{
		"ConsumersDisconnected", warning, "10m", `rate(sluice_cuts_total{reason=~"hard-limit|log-overrun|stalled"}[5m]) > 0`,
		"The relay keeps disconnecting slow consumers ({{ $labels.reason }}).",
		`sluice_cuts_total{reason="stalled"}`, "0+0x17 9+0x2", "0+1x20",
	},
	nearLimit("FleetsNearLimit", "sluice_fleets", "sluice_fleets_limit", "The relay has over 80% of its fleets. Raise max_fleets in the access file."),
	rising("FleetsFull", critical, "sluice_fleets_refused_total", "New fleets are refused. Raise max_fleets in the access file."),
	{
		"FleetWithheld", critical, "2m", `sluice_fleets_withheld > 0`, "A fleet gets 503, because the relay has missed its erasure. Run sluice doctor.",
		`sluice_fleets_withheld`, "0+0x19 1", "1+0x20",
	},
	rising("ActiveSessionsEvicted", warning, "sluice_sessions_returned_total", "Sessions are evicted while still in use."),
	{
		"CommitsSlow", warning, "10m", `rate(sluice_store_commit_seconds_total[5m]) / rate(sluice_store_commits_total[5m]) > 0.5`,
		"Commits of the {{ $labels.store }} store take over 0.5 s on average.",
		`sluice_store_commit_seconds_total`, "0+4x20", "0+6x20",
	},
	{
		"HistoryStalled", critical, "1m", `sluice_history_stalled_seconds > 12`, "The history cannot be written. Check the disk or NATS.",
		`sluice_history_stalled_seconds`, "1+0x20", "0+60x20",
	},
	rising("HistoryDamaged", critical, "sluice_history_damaged_batches_total", "Part of the history is unreadable."),
	rising("HistoryDropsEarly", warning, "sluice_history_dropped_early_events_total", "The history drops events before their age. Raise SLUICE_HISTORY, limit the largest writer, or lower SLUICE_HISTORY_AGE."),
	{
		"CheckpointFailing", warning, "6m", `rate(sluice_checkpoint_failures_total[5m]) > 0`, "The relay keeps failing to save its checkpoint. The log says why.",
		`sluice_checkpoint_failures_total`, "0+0x17 9+0x2", "0+1x20",
	},
	{
		"CheckpointOvertaken", critical, "2m", `sluice_checkpoint_overtaken == 1`, "A restart would lose questions and usage. Keep the relay running, and let it save: the log says what fails.",
		`sluice_checkpoint_overtaken`, "0+0x19 1", "1+0x20",
	},
	{
		"NodeIsolated", critical, "1m", `sluice_cluster_silence_seconds > 12`, "The node has lost contact with NATS.",
		`sluice_cluster_silence_seconds`, "2+0x20", "0+60x20",
	},
	{
		"BucketMissing", warning, "5m", `sluice_cluster_bucket_missing == 1`, "The node has no bucket in NATS for the totals of usage. The log says why.",
		`sluice_cluster_bucket_missing`, "0+0x19 1", "1+0x20",
	},
	{
		"BucketFull", warning, "2m", `sluice_cluster_bucket_full == 1`, "The bucket for the totals of usage is full. Give it more room in NATS.",
		`sluice_cluster_bucket_full`, "0+0x19 1", "1+0x20",
	},
	rising("AEPWSStoreFailing", critical, "sluice_aepws_failed_total", "The aepws store is failing. Check the disk."),
	rising("DeadLetters", warning, "sluice_aepws_dead_letters_total", "Subscribers of aepws do not acknowledge events."),
	rising("SyncStoreFailing", critical, `sluice_sync_refused_total{reason="internal"}`, "The sync store is failing. Check the disk."),
	rising("SyncFull", critical, `sluice_sync_refused_total{reason="relay_full"}`, "The sync store is full."),
	rising("FirehoseStoreFailing", critical, "sluice_firehose_upstream_write_failures_total", "The firehose cannot save its state."),
	{
		"UpstreamDown", warning, "10m", `sluice_firehose_upstream_connected == 0`, "The firehose is not connected to {{ $labels.host }}.",
		`sluice_firehose_upstream_connected`, "1+0x15 0+0x4", "0+0x20",
	},
}

// divisors are the other inputs of the alerts' unit tests.
var divisors = []object{
	{"series": "sluice_tls_certificate_lifetime_seconds", "values": "7776000+0x20"},
	{"series": "sluice_connections_limit", "values": "100+0x20"},
	{"series": "sluice_descriptors_limit", "values": "100+0x20"},
	{"series": "sluice_fleets_limit", "values": "100+0x20"},
	{"series": "sluice_drain_seconds", "values": "10+0x20"},
	{"series": "sluice_held_limit_bytes", "values": "100+0x20"},
	{"series": "sluice_memory_limit_bytes", "values": "100+0x20"},
	{"series": `sluice_memory_limit_bytes{instance="unlimited"}`, "values": "0+0x20"},
	{"series": `sluice_memory_needed_bytes{instance="unlimited"}`, "values": "100+0x20"},
	{"series": `sluice_fleet_held_seconds{fleet="blue",for="history"}`, "values": "0+60x20"},
	{"series": "sluice_store_commits_total", "values": "0+10x20"},
	{"series": "sluice_loop_delivery_seconds_count", "values": "0+10x20"},
}

const alertFormat = `
      - alert: Sluice%s
        expr: '%s'
        for: %s
        labels:
          severity: %s
        annotations:
          summary: %q
          description: %q
`

func TestAlertRulesAreCurrent(t *testing.T) {
	list := queryableMetrics(t)
	var b strings.Builder
	b.WriteString("# Generated: " + updateCommand + "\ngroups:\n  - name: sluice\n    rules:")
	for _, a := range alerts {
		fmt.Fprintf(&b, alertFormat, a.name, a.expr, a.wait, a.severity, a.summary, strings.Join(list.describe(a.expr), " "))
	}
	wantGenerated(t, deployDir+"alerts.yml", b.String())
}

func TestAlertsFireOnlyWhenTheyShould(t *testing.T) {
	t.Parallel()
	rules, err := filepath.Abs(deployDir + "alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var tests []object
	for _, a := range alerts {
		for count, values := range []string{a.quiet, a.firing} {
			tests = append(tests, object{
				"interval":     "1m",
				"input_series": append([]object{{"series": a.series, "values": values}}, divisors...),
				"promql_expr_test": []object{{
					"expr":        `count(ALERTS{alertname="Sluice` + a.name + `",alertstate="firing"}) or vector(0)`,
					"eval_time":   "20m",
					"exp_samples": []object{{"labels": "{}", "value": count}},
				}},
			})
		}
	}
	promtool(t, "", "test", "rules", tempYAML(t, object{"rule_files": []string{rules}, "tests": tests}))
}
