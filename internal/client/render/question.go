package render

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// QuestionType is the type of the events that Question describes.
const QuestionType = "attention.requested"

const (
	incomplete = "INCOMPLETE: the command may do more than is shown; check it in the agent's window"
	noPrompt   = "(the text is not shown at this capture level)"

	incompletePlan = "INCOMPLETE: part of the plan is missing; read it in the agent's window"
	incompleteEdit = "INCOMPLETE: the edit may change more than is shown; check it in the agent's window"
	diffWithheld   = `the change is not shown; to see future ones, run "sluice adapter install TOOL --capture redacted"`

	previewWithheld = "    (its preview is not shown at this capture level)"
)

// InTerminal reports whether only the agent's own window takes the answer to a
// question.
func (e Event) InTerminal() bool {
	via := e.Data.List("respond_via")
	return slices.Contains(via, any("oob")) && !slices.Contains(via, any("control"))
}

// WhereToAnswer names that window. A terminal does not know who sits at it, so
// a question that names people is asked in an application.
func (e Event) WhereToAnswer() string {
	if len(e.Data.List("for")) > 0 {
		return "answer in the application"
	}
	return "answer in the terminal"
}

// Options returns the IDs of a question's options.
func (e Event) Options() []string { return e.Data.Names("options", "id", -1) }

// Question returns all that a person needs to judge and answer a question,
// except its ID (RENDER-5). brief reports whether Summary says the same.
func (e Event) Question() (rows []Row, brief bool) {
	p := aep.ReadPrompt(e.Data)
	rows = promptRows(cmp.Or(e.Data.Text("kind"), "question"), p)
	brief = len(rows) == 1 && p.Before != "" && len(e.Data.List("fields")) == 0
	fields := objects(e.Data.List("fields"))
	for _, f := range fields {
		rows = append(rows, labelled("field "+f.Text("id")+" ("+traits(f)+")", f))
		if initial := e.Data.Text("context", "defaults", f.Text("id")); initial != "" {
			rows = append(rows, Row{Text: "  initial value: " + initial})
		}
		for _, choice := range objects(f.List("choices")) {
			rows = append(rows, choiceRows(choice)...)
		}
	}
	// Below a form, a bare [decline] would read as its only answer.
	options := objects(e.Data.List("options"))
	if fields != nil || len(options) > listed || slices.ContainsFunc(options, func(o Payload) bool { return !namedByID(o) }) {
		for _, o := range options {
			rows = append(rows, labelled("option "+o.Text("id"), o))
		}
		brief = false
	} else if ids := e.Options(); ids != nil {
		rows = append(rows, Needed(Plain, "["+strings.Join(ids, "|")+"]"))
	}
	if at := e.Data.Text("expires_at"); at != "" {
		rows = append(rows, Needed(Dim, "expires="+at))
	}
	if e.InTerminal() {
		rows = append(rows, Needed(Yellow, e.WhereToAnswer()))
	}
	return rows, brief
}

func promptRows(kind string, p aep.Prompt) (rows []Row) {
	if p.Command != "" {
		p.Before = strings.TrimRight(p.Before, " —")
	} else if p.Before == "" {
		p.Before = noPrompt
	}
	for line := range strings.SplitSeq(colon(kind, p.Before), "\n") {
		rows = append(rows, Row{Mark: proseMark, Text: line})
	}
	rows[0].Mark = ""
	body, warning := commandRows(p.Command), incomplete
	if p.Format == aep.FormatMarkdown {
		body, warning = planRows(p.Command), incompletePlan
	}
	if len(body) > 1 {
		rows[len(rows)-1].Text += " (" + strconv.Itoa(len(body)) + " lines)"
	}
	rows = append(rows, body...)
	if p.Diff != "" {
		rows = append(rows, diffRows(p.Diff)...)
		warning = incompleteEdit
	}
	if p.DiffWithheld {
		rows = append(rows, Needed(Yellow, diffWithheld))
	}
	if p.Incomplete {
		rows = append(rows, Needed(Alarm, warning))
	}
	// With its own spacing, a description could place text where a line wraps.
	if words := strings.Join(strings.Fields(p.After), " "); words != "" {
		rows = append(rows, Row{Style: Dim, Text: "the model says: " + withoutParentheses(words)})
	}
	return rows
}

func commandRows(command string) (rows []Row) {
	if command == "" {
		return nil
	}
	for line := range strings.SplitSeq(command, "\n") {
		rows = append(rows, Row{Style: Bold, Mark: commandMark, Text: line})
	}
	return rows
}

func withoutParentheses(text string) string {
	if strings.HasPrefix(text, "(") && strings.HasSuffix(text, ")") {
		return text[1 : len(text)-1]
	}
	return text
}

// namedByID reports whether an option's label adds nothing to its ID.
func namedByID(option Payload) bool {
	label := option.Text("label")
	return label == "" || strings.EqualFold(label, option.Text("id"))
}

// labelled returns the row of an option, field or choice. name has its ID.
func labelled(name string, p Payload) Row {
	return Row{Text: colon(name, p.Text("label")), NeededBytes: len(name)}
}

// choiceRows returns a choice, and below it the lines of its preview (R3063).
func choiceRows(choice Payload) []Row {
	c, name := aep.ReadChoice(choice), "  "+choice.Text("id")
	rows := []Row{labelled(name, choice)}
	if c.PreviewWithheld {
		rows = append(rows, Row{Style: Yellow, Text: previewWithheld})
	}
	if c.Preview != "" {
		rows[0].Text = colon(name, c.Label)
		for _, line := range documentLines(c.Preview) {
			rows = append(rows, Row{Mark: diffMark, Text: line})
		}
	}
	return rows
}

func traits(field Payload) string {
	text := field.Text("type")
	for _, name := range []string{"multi", "other", "required"} {
		if field.Text(name) == "true" {
			text += ", " + name
		}
	}
	for _, name := range []string{"min", "max"} {
		text += prefixed(", "+name+" ", field.Text(name))
	}
	return text
}

// objects returns the elements of a list that are objects.
func objects(list []any) (all []Payload) {
	for _, element := range list {
		if object, ok := element.(map[string]any); ok {
			all = append(all, object)
		}
	}
	return all
}

// question adds a question in one line.
func (s *summary) question() {
	p, kind := aep.ReadPrompt(s.Data), s.Data.Text("kind")
	if p.Incomplete {
		kind = strings.TrimSpace(kind + " (incomplete)")
	}
	s.add(colon(kind, Gist(p)))
	if options := s.Data.Names("options", "id", listed); options != nil {
		s.add("[" + strings.Join(options, "|") + "]")
	}
	if fields := s.Data.Names("fields", "id", listed); fields != nil {
		s.tag("fields", strings.Join(fields, ","))
	}
	s.tag("expires", s.Data.Text("expires_at"))
	if s.InTerminal() {
		s.add("(" + s.WhereToAnswer() + ")")
	}
	s.tag("id", s.ID) // a response must quote this ID
}
