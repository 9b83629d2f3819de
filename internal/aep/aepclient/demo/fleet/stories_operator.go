package fleet

import "github.com/sluice-relay/sluice/codec/aep"

var operatorStories = []story{
	{"Disk space on db-2", []turn{{
		prompt: "The disk of db-2 is 91 % full. Make room.",
		steps: []step{
			{name: "Find the cause", call: shell.returns("du -sh /var/log/postgresql", "38G")},
			guarded("Delete logs older than two weeks", "sudo find /var/log/postgresql -name '*.gz' -mtime +14 -delete", "done",
				"I deleted nothing. Logs take 38 GB, and db-2 is still at 91 %.").after("Old logs take 38 GB."),
			{name: "Check the disk", call: queryMetrics.returns("db2_disk_used", "54 %")},
		},
		reply: "The old logs are gone; db-2 is at 54 %.",
	}, {
		prompt: "Keep it from filling up again.",
		steps: []step{
			{
				name: "Check the rotation", call: readLogs.returns("logrotate.log", "no maxage set"),
				lookup: &lookup{"how long do we need logs?", "Two weeks are enough."},
			},
			{name: "Set a limit", call: editFile.returns("logrotate.d/postgresql", "1 line added")},
			guarded("Apply the limit", "sudo logrotate -f logrotate.d/postgresql", "done", "The 14-day limit is written, but not applied."),
		},
		reply: "Logs now expire after 14 days.",
	}}},
	{"Renew checkout's certificate", []turn{{
		prompt: "Does checkout have the new certificate?",
		steps: []step{
			{name: "Check the expiry", call: queryMetrics.returns("cert_days_left", "3")},
			{name: "Find the cause", says: "It still serves the old one.", call: readLogs.returns("checkout.log", "certificate loaded 87 days ago")},
		},
		reply: "No. It needs a restart within 3 days.",
	}, {
		prompt: "Restart it, then.",
		steps: []step{
			{
				name: "Check the traffic", call: queryMetrics.returns("orders_per_minute", "4"),
				errand: &errand{"checker", "Is the new certificate valid?", shell.returns("openssl verify new.pem", "OK"), "Yes, it verifies."},
			},
			guarded("Load the new certificate", "kubectl -n prod rollout restart deployment/checkout", "restarted",
				"No restart. The old certificate expires in 3 days.").after("Traffic is low: a good moment."),
			{name: "Watch the restart", call: readLogs.returns("checkout.log", "6 of 6 pods ready")},
		},
		reply: "All six pods have the new certificate.",
	}}},
	{"Slow orders at 09:00", []turn{{
		prompt: "Why were orders slow at nine?",
		steps: []step{
			{
				name: "Look at the latency", call: queryMetrics.returns("order_p99_seconds", "4.2 at 09:00"),
				lookup: &lookup{"what runs at nine?", "The daily sales report."},
			},
			{name: "Find slow queries", call: readLogs.returns("postgres.log", "full scan of orders")},
		},
		artifact: "incident.md", reply: "The sales report scans every order.",
	}, {
		prompt: "Fix the report's query.",
		steps: []step{
			{name: "Read the query", call: readFile.returns("reports/sales.sql", "WHERE day = $1")},
			{
				name: "Add an index", says: "Orders have no index on day.", call: shell.returns(addIndex+" orders (day);\nSQL", "CREATE INDEX"),
				asks: permission(shell, aep.Prompt{Command: addIndex + " …", After: " (Index orders by day)", Incomplete: true},
					"I added no index. Orders will be slow at nine again."),
			},
			{name: "Time the report", call: shell.returns("time ./report sales", "0.3 s")},
		},
		reply: "With the index, the report takes 0.3 s.",
	}}},
}

// addIndex is the part of a command that fits in its prompt.
const addIndex = "psql \"$DATABASE_URL\" <<'SQL'\nSET lock_timeout = '2s';\nCREATE INDEX CONCURRENTLY ON"
