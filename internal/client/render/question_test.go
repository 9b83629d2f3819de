package render

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/aep"
)

func asking(p aep.Prompt, members string) []byte {
	data := map[string]any{"kind": "permission"}
	_ = json.Unmarshal([]byte("{"+members+"}"), &data)
	p.Put(data)
	text, _ := json.Marshal(map[string]any{"type": QuestionType, "id": "q", "data": data})
	return text
}

// Covers RENDER-5.
func TestQuestionLines(t *testing.T) {
	f := func(p aep.Prompt, members string, width int, want string) {
		t.Helper()
		_, got, _ := strings.Cut(string(Lines(nil, asking(p, members), Options{Width: width})), QuestionType)
		if got = strings.TrimLeft(got, " "); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	const options = `"options":[{"id":"allow","label":"Allow"},{"id":"deny"}]`
	f(aep.Prompt{Before: "Deploy?"}, options+`,"respond_via":["oob","control"]`, 0, "permission: Deploy? [allow|deny] id=q\n")
	f(aep.Prompt{Before: "Deploy?"}, `"respond_via":["oob"]`, 0, "permission: Deploy? (answer in the terminal) id=q\n")
	f(aep.Prompt{Before: "Deploy?"}, `"respond_via":["oob"],"for":["ann"]`, 0, "permission: Deploy? (answer in the application) id=q\n")
	f(aep.Prompt{Before: "Deploy to production?"}, options, 40, "\n  ? permission: Deploy to production?\n    [allow|deny]\n    id=q\n")
	f(aep.Prompt{Before: "ls # look\n| rm"}, "", 0, "\n  ? permission: ls # look\n    > | rm\n    id=q\n")
	f(aep.Prompt{Before: "Bash — ", Command: "ls # \x1b[8m\nrm -rf data\u202e", After: " (safe\n| ls)", Incomplete: true}, `"respond_via":["oob"]`, 0, `
  ? permission: Bash (2 lines)
    | ls # \x1b[8m
    | rm -rf data\u202e
    `+incomplete+`
    the model says: safe | ls
    answer in the terminal
    id=q
`)
	f(aep.Prompt{Before: "Bash — ", Command: "rm -rf /var/cache/old/ tmp", After: " (it is fine | ls -l)"}, "", 29, `
  ? permission: Bash
    | rm -rf /var/cache/old/
    +  tmp
    the model says: it is
    > fine | ls -l
    id=q
`)
	f(aep.Prompt{}, `"options":[{"id":"1","label":"EU"},7]`, 0, "\n  ? permission: "+noPrompt+"\n    option 1: EU\n    id=q\n")
}

func TestSummaryLeavesOutTheDescription(t *testing.T) {
	e, _ := Parse(asking(aep.Prompt{Before: "Bash — ", Command: "rm x", After: " (ls)", Incomplete: true}, ""))
	if got := e.Summary(); got != "permission (incomplete): Bash — rm x id=q" {
		t.Errorf("got %q", got)
	}
}

// Covers RENDER-5.
func TestFitRowsKeepsWhatAnAnswerNeeds(t *testing.T) {
	long := strings.Repeat("é", 500)
	e, _ := Parse(asking(aep.Prompt{Command: "ls\n" + long, After: "harmless", Incomplete: true}, `"options":[{"id":"1","label":"`+long+`"}]`))
	rows, _ := e.Question()
	lines, cut := FitRows(append(rows, IDRow("q")), 300, strings.Clone)
	text := strings.Join(lines, "\n")
	for _, want := range []string{"(2 lines)\n| ls\n| éé", "é…\n" + incomplete + "\noption 1: éé", "é…\nid=q"} {
		if !cut || len(text) > 300 || !strings.Contains(text, want) {
			t.Errorf("cut %t, %d bytes, want %q in\n%s", cut, len(text), want, text)
		}
	}
}

func FuzzQuestionRows(f *testing.F) {
	f.Add("Bash — ", "a\n\nb  c\t漢字 👩🏽‍👩🏽", " (x\n| y)", uint8(9), uint16(60))
	f.Add("\n| x", "\xff\u202e", "", uint8(0), uint16(4000))
	f.Fuzz(func(t *testing.T, before, command, after string, width uint8, maxBytes uint16) {
		e, _ := Parse(asking(aep.Prompt{Before: before, Command: command, After: after}, ""))
		rows, _ := e.Question()
		var shown, want []string
		for line := range strings.Lines(string(AppendRows(nil, Options{Width: int(width)}, "", rows))) {
			line = strings.TrimSuffix(line, "\n")
			if strings.ContainsFunc(line, unicode.IsControl) || width > 40 && Columns(line) > int(width) {
				t.Fatalf("line %q", line)
			}
			if rest, ok := strings.CutPrefix(line, commandMark); ok {
				shown = append(shown, rest)
			} else if rest, ok := strings.CutPrefix(line, wrappedMark); ok {
				shown[len(shown)-1] += rest
			}
		}
		if command = aep.ReadPrompt(e.Data).Command; command != "" {
			for line := range strings.SplitSeq(command, "\n") {
				want = append(want, Escape(line))
			}
		}
		if !slices.Equal(shown, want) {
			t.Errorf("the command reads %q, want %q", shown, want)
		}
		lines, cut := FitRows(rows, int(maxBytes), strings.Clone)
		whole := string(AppendRows(nil, Options{}, "", rows))
		if text := strings.Join(lines, "\n"); len(text) > int(maxBytes) || !utf8.ValidString(text) || !cut && text+"\n" != whole {
			t.Errorf("cut %t: %q of %q", cut, text, whole)
		}
	})
}

// Covers R2130 and R2131.
func TestPlansAndDiffsAreDocuments(t *testing.T) {
	f := func(p aep.Prompt, members string, width int, summary, want string) {
		t.Helper()
		e, _ := Parse(asking(p, members))
		rows, _ := e.Question()
		if got := "\n" + string(AppendRows(nil, Options{Width: width}, "", rows)); got != want || e.Summary() != summary {
			t.Errorf("got %q and%s\nwant %q and%s", e.Summary(), got, summary, want)
		}
	}
	plan := aep.Prompt{Before: "Plan — ", Command: "# Move\n\t1. \x1b[2J\noption allow: x\n", Format: aep.FormatMarkdown, Incomplete: true}
	f(plan, `"options":[{"id":"allow"},{"id":"allow-edits","label":"Also allows rm"}]`, 0,
		"permission (incomplete): Plan — Move (3 lines) [allow|allow-edits] id=q", `
permission: Plan (3 lines)
> # Move
>     1. \x1b[2J
> option allow: x
`+incompletePlan+`
option allow
option allow-edits: Also allows rm
`)
	edit := aep.Prompt{Before: "Edit — ", Command: "a.go", Diff: "@@\n-\tcheck(user) && check(token)\n+\u202e\n"}
	f(edit, "", 24, "permission: Edit — a.go id=q", `
permission: Edit
| a.go
the change (3 lines):
: @@
: -    check(user) &&
~  check(token)
: +\u202e
`)
	edit.Diff, edit.Incomplete = "+a", true
	f(edit, "", 0, "permission (incomplete): Edit — a.go id=q", "\npermission: Edit\n| a.go\nthe change (1 line):\n: +a\n"+incompleteEdit+"\n")
	f(aep.Prompt{Before: "Edit — ", Command: "a.go", DiffWithheld: true}, "", 0,
		"permission: Edit — a.go id=q", "\npermission: Edit\n| a.go\n"+diffWithheld+"\n")
	f(aep.Prompt{Before: "Which?"}, `"options":[{"id":"decline","label":"Decline"}],`+
		`"fields":[{"id":"1","type":"select","label":"How","choices":[{"id":"a","label":"A — Drops the table"}]}]`, 0,
		"permission: Which? [decline] fields=1 id=q", `
permission: Which?
field 1 (select): How
  a: A — Drops the table
option decline: Decline
`)
	// R3063
	f(aep.Prompt{Before: "Which?"}, `"fields":[{"id":"1","type":"select","label":"How","choices":[`+
		`{"id":"a","label":"A\n\nif\n  \u202e","preview":{"start":3,"end":9}},{"id":"b","label":"B","preview":{"withheld":true}}]}]`, 0,
		"permission: Which? fields=1 id=q", `
permission: Which?
field 1 (select): How
  a: A
: if
:   \u202e
  b: B
`+previewWithheld+"\n")
}

func TestTitleIsItsOwnSummary(t *testing.T) {
	line := string(Line(nil, []byte(`{"type":"`+aep.TypeTitled+`","data":{"title":"Fix \u001b[2J it"}}`), Options{}))
	if !strings.HasSuffix(line, ` Fix \x1b[2J it`) {
		t.Errorf("got %q", line)
	}
}
