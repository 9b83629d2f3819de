package fleet

import "github.com/sluice-relay/sluice/codec/aep"

// profile is a kind of agent: what it is asked and what it does.
type profile struct {
	name     string
	model    string
	price    float64  // of a million input tokens; output costs five times as much
	onServer bool     // runs on a shared host, not on its person's
	labels   []string // of sessions
	prompts  []string
	steps    []string
	tools    []tool
	says     []string // progress
	replies  []string
}

type tool struct {
	name    string
	arg     string   // name of its argument
	values  []string // possible values of the argument
	results []string
	reasons []string // of a guarded tool: the model's description of each value
	guarded bool     // a human is asked first, sometimes
	long    bool     // may take long
	faults  []fault
}

// fault is how something fails.
type fault struct{ kind, message string }

var timedOut = fault{"timeout", "no answer after 30 s"}

// cutMark ends a command that is too long for a prompt.
const cutMark = " …"

// project is what a team works on.
type project struct {
	name          string
	contextTokens int // the most that a request reads; it makes some projects cost more
}

var projects = []project{
	{"shop", 9000},
	{"billing", 60_000},
	{"mobile-app", 14_000},
	{"search", 6000},
	{"data-pipeline", 24_000},
	{"docs", 3000},
	{"infra", 8000},
	{"support-desk", 5000},
}

var people = []string{
	"alice", "bruno", "chen", "dara", "emeka", "farah", "goran", "hana",
	"ines", "jonas", "kiran", "lena", "mateo", "noor", "olga", "priya",
}

// profiles are assigned round-robin. None depicts a real product.
var profiles = []profile{
	{
		name: "coder", model: "demo-large", price: 3,
		labels: []string{
			"Accept CSV files with a BOM (fix/csv-bom)", "Speed up the nightly build (main)",
			"Rename Client to Session (refactor/session)", "Retry failed uploads (feat/upload-retry)",
		},
		prompts: []string{
			"make the importer accept CSV files with a byte order mark", "why does the nightly build take 40 minutes?",
			"rename Client to Session everywhere", "add retries to the upload, with a test",
		},
		steps: []string{"read the code", "write a failing test", "make the change", "run all tests"},
		tools: []tool{
			{
				name: "read_file", arg: "path", values: []string{"importer/csv.go", "upload/retry.go", "Makefile"},
				results: []string{"214 lines", "88 lines", "61 lines"}, faults: []fault{{"not_found", "no such file: importer/csv.go"}},
			},
			{
				name: "run_tests", arg: "package", values: []string{"./importer", "./upload", "./..."}, long: true,
				results: []string{"ok, 41 tests", "ok, 312 tests"},
				faults:  []fault{{"test_failure", "TestByteOrderMark: got \"\\ufeffname\", want \"name\""}, timedOut},
			},
			{
				name: "shell", arg: "command", values: []string{
					"rm -rf build/ node_modules/.cache", "git push --force-with-lease origin fix/csv-bom", "npm install csv-parse@5 && npm test",
					"psql \"$DATABASE_URL\" <<'SQL'\nALTER TABLE orders ADD COLUMN retries int NOT NULL DEFAULT 0;\nUPDATE orders SET" + cutMark,
				},
				reasons: []string{
					"Remove stale build output", "Push the rebased branch", "Add the CSV parser and run the tests", "Add a column for retries",
				},
				results: []string{"done", "Everything up-to-date"}, guarded: true,
				faults: []fault{{"exit_status", "exit status 2: make: *** [release] Error 1"}},
			},
		},
		says:    []string{"reading the importer", "the test fails as it should", "3 of 5 files changed", "tests are green – formatting"},
		replies: []string{"Done: 5 files changed, all tests pass.", "The build spends 31 of 40 minutes in one test."},
	},
	{
		name: "researcher", model: "demo-small", price: 1,
		labels: []string{"Suppliers' emission data", "Changes to the retention rules", "Battery recycling rates"},
		prompts: []string{
			"which of our suppliers publish emission data?", "summarise what changed in the retention rules",
			"find three sources on battery recycling rates",
		},
		steps: []string{"plan the search", "search", "read and compare", "write the answer"},
		tools: []tool{
			{
				name: "web_search", arg: "query", values: []string{"battery recycling rate 2025", "retention rules amendment"},
				results: []string{"10 hits", "7 hits"}, faults: []fault{{"rate_limited", "429, retry after 2 s"}, timedOut},
			},
			{
				name: "fetch_page", arg: "url", values: []string{"https://example.org/report", "https://example.net/rules"},
				results: []string{"48 KB of text", "3 KB of text"}, long: true,
				faults: []fault{{"http_error", "503 from example.org"}, timedOut},
			},
			{
				name: "shell", arg: "command", values: []string{
					"mail -s 'Emission data for 2025' supplier@example.com < request.txt",
					"curl -sS -F file=@report.pdf https://files.example.com/upload",
				},
				reasons: []string{"Ask the supplier for its figures", "Share the report with the team"},
				results: []string{"sent"}, guarded: true,
				faults: []fault{{"refused", "550 mailbox unavailable"}},
			},
		},
		says:    []string{"12 candidates, 4 worth reading", "two sources contradict each other", "café menus are not relevant ☕"},
		replies: []string{"Three sources, all from this year; the second one is the best.", "Nothing changed but the deadline."},
	},
	{
		name: "operator", model: "demo-large", price: 3, onServer: true,
		labels: []string{"Disk space on db-2", "Certificate rollout", "Slow checkout at 09:00"},
		prompts: []string{
			"disk usage on db-2 is at 91 %", "roll the new certificate out", "why was checkout slow at nine?",
		},
		steps: []string{"look at the metrics", "find the cause", "fix it", "watch for a while"},
		tools: []tool{
			{
				name: "query_metrics", arg: "expression", values: []string{"disk_used{host=\"db-2\"}", "rate(http_errors[5m])"},
				results: []string{"91.2", "0.004"}, faults: []fault{{"bad_query", "parse error at position 12"}},
			},
			{
				name: "read_logs", arg: "unit", values: []string{"checkout", "postgres"}, results: []string{"1,204 lines"}, long: true,
				faults: []fault{timedOut},
			},
			{
				name: "shell", arg: "command", values: []string{
					"kubectl -n prod rollout restart deployment/checkout", "sudo find /var/log/postgresql -name '*.gz' -mtime +14 -delete",
				},
				reasons: []string{"Restart checkout to load the new certificate", "Delete rotated logs older than two weeks"},
				results: []string{"done"},
				guarded: true, faults: []fault{{"unit_failed", "checkout.service: start request repeated too quickly"}},
			},
		},
		says:    []string{"p99 is back under 200 ms", "old log files: 38 GB", "2 of 6 hosts done", "waiting for the queue to drain"},
		replies: []string{"db-2 is at 54 % again: rotated logs were kept twice.", "All six hosts have the new certificate."},
	},
}

var allowOrDeny = [][2]string{{"allow", "Allow"}, {"deny", "Deny"}}

// questions are those that no tool call follows.
var questions = []struct {
	kind, subject string
	prompt        aep.Prompt
	options       [][2]string // id and label; none for free text
}{
	{"input", "scope", aep.Prompt{Before: "Which of the two should I begin with?"}, [][2]string{
		{"first", "The first — Small, and can ship today"}, {"second", "The second — Needs a migration of the orders table"},
	}},
	{"input", "name", aep.Prompt{Before: "What should the release be called?"}, nil},
	{"review", "draft", aep.Prompt{Before: "The draft is ready. Shall I send it?"}, [][2]string{{"send", "Send it"}, {"wait", "Wait"}}},
	{"permission", "plan", aep.Prompt{
		Before: "Permission requested: plan — ", Format: aep.FormatMarkdown,
		Command: "# Retry failed uploads\n\n1. Wrap `upload` in a loop of five attempts.\n2. Double the wait after each.\n\n" +
			"## How to check\n\n```\ngo test ./upload\n```",
	}, allowOrDeny},
	{"permission", "edit_file", aep.Prompt{
		Before: "Permission requested: edit_file — ", Command: "config/upload.toml",
		Diff: "@@ -1,3 +1,4 @@\n [upload]\n timeout = \"30s\"\n-attempts = 1\n+attempts = 5\n+backoff = \"2s\"",
	}, allowOrDeny},
}
