package fleet

import "github.com/sluice-relay/sluice/codec/aep"

var researcherStories = []story{
	{"Battery recycling rates", []turn{{
		prompt: "Find sources on battery recycling rates.",
		steps: []step{
			{name: "Search", call: webSearch.returns("battery recycling rate", "10 hits")},
			{
				name: "Read the survey", says: "One survey covers both regions.",
				asks: &inquiry{
					kind: "input", subject: "region", usual: "Europe", prompt: aep.Prompt{Before: "Which region's recycling rates do you need?"},
					options: [][2]string{{"eu", "Europe"}, {"us", "North America"}},
				},
				call: fetchPage.returns("https://example.org/batteries", "48 KB of text"),
			},
		},
		reply: "The survey has ten years of rates for " + answerMark + ".",
	}, {
		prompt: "Write it up for the team.",
		steps: []step{
			{name: "Get the figures", call: fetchPage.returns("https://example.org/rates.csv", "20 rows")},
			{
				name: "Write the report", call: editFile.returns("batteries.md", "64 lines added"),
				errand: &errand{"checker", "Verify the survey's rates.", webSearch.returns("battery survey errata", "0 hits"), "No corrections were published."},
			},
			guarded("Share the report", "curl -T batteries.md https://files.example.com/", "201 Created", "The report is in batteries.md, and not shared."),
		},
		artifact: "batteries.md", reply: "The battery report is shared with the team.",
	}}},
	{"Suppliers' emission data", []turn{{
		prompt: "Which suppliers publish emission data?",
		steps: []step{
			{
				name: "Find their reports", call: webSearch.returns("supplier emission reports", "3 hits"),
				lookup: &lookup{"who are our suppliers?", "Two mills, a printer and a carrier."},
			},
			{name: "Try the carrier", says: "Only the carrier is missing.", call: fetchPage.fails("https://example.net/co2", "http_error", "404 from example.net")},
		},
		artifact: "suppliers.md", reply: "Three of four do. The carrier does not.",
	}, {
		prompt: "Ask the carrier for its figures.",
		steps: []step{
			{name: "Find a contact", call: fetchPage.returns("https://example.net/contact", "co2@example.net")},
			{name: "Draft the request", call: editFile.returns("request.md", "12 lines added")},
			{
				name: "Send it", call: sendMail.returns("co2@example.net", "sent"),
				asks: &inquiry{
					kind: "review", subject: "draft", prompt: aep.Prompt{Before: "The request for the carrier's emission data is ready. Shall I send it?"},
					options: [][2]string{{"send", "Send it"}, {"wait", "Wait"}}, ifRefused: "Not sent. The draft is in request.md.",
				},
			},
		},
		artifact: "request.md", reply: "I asked the carrier for last year's figures.",
	}}},
	{"New retention rules", []turn{{
		prompt: "What changed in the retention rules?",
		steps: []step{
			{
				name: "Find the amendment", call: webSearch.returns("retention rules amendment", "7 hits"),
				lookup: &lookup{"how long do we keep invoices?", "We keep invoices for ten years."},
			},
			{name: "Compare", says: "Only § 4 differs.", call: fetchPage.returns("https://example.org/rules", "§ 4: eight years")},
		},
		reply: "Invoices are kept for eight years, not ten.",
	}, {
		prompt: "Draft a memo about it.",
		steps: []step{
			{
				name: "Read our policy", call: readFile.returns("retention.md", "61 lines"),
				errand: &errand{"searcher", "When does § 4 apply?", fetchPage.returns("https://example.org/dates", "1 January"), "From 1 January."},
			},
			{
				name: "Write the memo", call: editFile.returns("memo.md", "18 lines added"),
				asks: &inquiry{kind: "input", subject: "title", usual: "Eight years", prompt: aep.Prompt{Before: "What should the retention memo be called?"}},
			},
			guarded("Put the memo on the wiki", "curl -T memo.md https://wiki.example.com/", "201 Created", "The memo is in memo.md, and not on the wiki."),
		},
		artifact: "memo.md", reply: "The memo “" + answerMark + "” is on the wiki.",
	}}},
}
