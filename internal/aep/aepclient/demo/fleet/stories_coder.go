package fleet

import "github.com/sluice-relay/sluice/codec/aep"

var coderStories = []story{
	{"Accept CSV files with a BOM", []turn{{
		prompt: "Excel's CSV files fail to import. Fix it.",
		steps: []step{
			{name: "Reproduce it", call: runTests.fails("go test ./importer", "test_failure", `TestExcel: got "\ufeffname", want "name"`)},
			guarded("Add a decoder that skips the mark", "go get golang.org/x/text", "added golang.org/x/text",
				"I added nothing. The import still fails on Excel's byte order mark.").after("Excel starts the file with a byte order mark."),
			{name: "Use the decoder", call: editFile.returns("importer/csv.go", "3 lines added")},
		},
		reply: "The importer now skips the byte order mark.",
	}, {
		prompt: "Test it and push.",
		steps: []step{
			{name: "Run the tests", call: runTests.returns("go test ./...", "ok, 312 tests")},
			guarded("Push the fix", "git push origin fix/csv-bom", "1 commit pushed", "All tests pass. The fix is not pushed."),
		},
		reply: "All tests pass. Pushed to fix/csv-bom.",
	}}},
	{"Retry failed uploads", []turn{{
		prompt: "Plan retries for failed uploads.",
		steps: []step{
			{
				name: "Read the code", call: readFile.returns("upload/send.go", "88 lines"),
				lookup: &lookup{"why do uploads fail?", "Storage returns 503 at peak times."},
			},
			{
				name: "Agree on a plan", call: adoptPlan.returns("Retry failed uploads", "approved"),
				asks: permission(adoptPlan, aep.Prompt{
					Format: aep.FormatMarkdown,
					Command: "# Retry failed uploads\n\n1. Try each upload five times.\n2. Double the wait after each.\n\n" +
						"## How to check\n\n```\ngo test ./upload\n```",
				}, "I dropped the plan. Uploads are still tried once."),
			},
		},
		artifact: "plan.md", reply: "Agreed: five attempts, with backoff.",
	}, {
		prompt: "Build the retries.",
		steps: []step{
			{
				name: "Add the loop", call: editFile.returns("upload/send.go", "19 lines added"),
				errand: &errand{"searcher", "Find the upload's callers.", searchCode.returns("upload.Send", "2 matches"), "Two callers; neither retries."},
			},
			{name: "Test it", says: "The retry loop is in.", call: runTests.returns("go test ./upload", "ok, 41 tests")},
			{
				name: "Plan the rollout", call: editFile.returns("rollout.md", "6 lines added"),
				asks: &inquiry{kind: "form", subject: "rollout", prompt: aep.Prompt{Before: "How shall I roll out the upload retries?"}},
			},
		},
		artifact: "rollout.md", reply: "Uploads now retry. See rollout.md.",
	}}},
	{"Speed up the nightly build", []turn{{
		prompt: "Why does the build take 40 minutes?",
		steps: []step{
			{
				name: "Read the setup", call: call{tool: readFile, value: "ci/.env", blocked: true},
				lookup: &lookup{"when did the build slow down?", "Since we moved to new runners."},
			},
			{name: "Read the log", says: "ci/.env is off limits; the log will do.", call: readLogs.returns("nightly.log", "compile: 31 min, cache off")},
		},
		reply: "The cache is off: 31 minutes go to compiling.",
	}, {
		prompt: "Turn the cache on.",
		steps: []step{
			{
				name: "Check the cache", call: runTests.returns("go test ./ci", "ok, 9 tests"),
				errand: &errand{"checker", "Is there room for a cache?", shell.returns("df -h /cache", "80 GB free"), "Yes, the runners have 80 GB."},
			},
			{
				name: "Enable it", says: "The cache works on the new runners.", call: editFile.returns("ci/nightly.toml", "1 line changed"),
				asks: permission(editFile, aep.Prompt{
					Command: "ci/nightly.toml", Diff: "@@ -1,3 +1,3 @@\n [build]\n jobs = 8\n-cache = false\n+cache = true",
				}, "I left the cache off, so the build stays slow."),
			},
			guarded("Push the new setting", "git commit -am 'Use the cache' && git push", "1 commit pushed", "The new setting is not pushed, so the build stays slow."),
		},
		reply: "The cache is on from tonight's build.",
	}}},
}
