package hooks

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// form is the list of fields in a question of the kind "form" (AEP-0006).
type form []field

type field struct {
	ID       string   `json:"id"`
	Type     string   `json:"type"`
	Label    string   `json:"label"`
	Required bool     `json:"required"`
	Multi    bool     `json:"multi,omitempty"`
	Other    bool     `json:"other,omitempty"` // free text may replace a choice
	Choices  []choice `json:"choices,omitempty"`
	Min      *float64 `json:"min,omitempty"`
	Max      *float64 `json:"max,omitempty"`

	// An elicitation can have constraints that AEP cannot express.
	integer              bool
	minLength, maxLength *float64 // in characters or choices

	private bool // its value may be a password or a PIN, so only the tool gets it
}

// filledIn stands for a private field's value in attention.answered.
const filledIn = "[filled in]"

// maxExactInteger is the limit up to which a float64 tells all integers apart. The tools read
// numbers as that type, so they would act on another number than a larger one that was sent.
const maxExactInteger = 1<<53 - 1

type choice struct {
	ID    string `json:"id"`
	Label string `json:"label"`

	name    string // the label without its description, if it has one
	preview string // code or a mock-up that the tool shows with it
}

// declineOption refuses a whole form.
var declineOption = choice{ID: "decline", Label: "Decline"}

func newChoice(id, name, description string) choice {
	return choice{ID: id, Label: described(name, description), name: name}
}

// described returns a label. It has the description too, because a relay may take any
// other member for metadata.
func described(name, description string) string {
	if name == "" || description == "" || name == description {
		return cmp.Or(name, description)
	}
	return name + " — " + description
}

// askForm publishes a form. reply turns checked values into the hook's reply, and
// decline a refusal.
func (c *call) askForm(topic, subject, prompt string, f form, reply func(values object) []byte, decline func(guidance string) []byte) *Draft {
	data := object{"kind": "form", "prompt": prompt, "fields": f}
	if who := c.subagentInWords(); who != "" {
		data["prompt"] = "From " + who + ": " + prompt
	}
	if previews := f.previews(c.mapper.options.Diffs); previews != nil {
		data["previews"] = previews
	}
	_, taken := f[0].label(declineOption.ID)
	declinable := len(f) > 1 || !taken // or the option names the only field's choice
	if declinable {
		data["options"] = []choice{declineOption}
	}
	decide := func(a answer) (object, []byte, error) {
		if declinable && a.Option == declineOption.ID && len(a.Values) == 0 {
			guidance := strings.TrimSpace(a.Text)
			return prune(object{"option": a.Option, "text": guidance}), decline(guidance), nil
		}
		if len(f) == 1 && a.Values == nil && a.Option == "" && f[0].ambiguous(strings.TrimSpace(a.Text)) {
			return nil, nil, errors.New("the text is also the ID of a choice; send it as an option, or add a word")
		}
		values := f.values(a)
		if err := f.check(values); err != nil {
			return nil, nil, err
		}
		return object{"values": f.public(values)}, reply(values), nil
	}
	return c.ask(&question{topic: topic, decide: decide}, subject, data)
}

// previews lists the choices that have a preview, for redaction to put into their labels.
// A preview can hold code, so its text leaves only where a diff would (R3061).
func (f form) previews(withText bool) (list []object) {
	for i, field := range f {
		for j, c := range field.Choices {
			if strings.TrimSpace(c.preview) == "" {
				continue
			}
			preview := object{"field": i, "choice": j}
			if withText {
				preview["text"] = c.preview
			}
			list = append(list, preview)
		}
	}
	return list
}

// values returns an answer's values, or nil. A form with one field also takes
// an option or text, for clients that cannot show forms.
func (f form) values(a answer) object {
	values, text := a.Values, strings.TrimSpace(a.Text)
	if values == nil && len(f) == 1 {
		if _, offered := f[0].label(a.Option); offered && a.Option != "" {
			values = object{f[0].ID: a.Option}
		} else if a.Option == "" && text != "" {
			values = object{f[0].ID: f[0].parse(text)}
		}
	}
	for _, field := range f {
		if s, ok := values[field.ID].(string); ok && field.Multi && s != "" {
			values[field.ID] = []any{s}
		}
	}
	return prune(values)
}

// public returns checked values as the session's readers may see them.
func (f form) public(values object) object {
	values = maps.Clone(values)
	for _, field := range f {
		if field.private && values[field.ID] != nil {
			values[field.ID] = filledIn
		}
	}
	return values
}

func (f form) check(values object) error {
	if values == nil {
		return errors.New("answer with values for the form's fields")
	}
	unknown := maps.Clone(values)
	for _, field := range f {
		if err := field.check(values[field.ID]); err != nil {
			return fmt.Errorf("field %q %w", field.ID, err)
		}
		delete(unknown, field.ID)
	}
	if len(unknown) > 0 {
		return fmt.Errorf("the form has no field %.64q", slices.Sorted(maps.Keys(unknown))[0])
	}
	return nil
}

// ambiguous reports whether free text would be mistaken for a choice's ID.
func (f field) ambiguous(text string) bool {
	label, isID := f.label(text)
	return f.Other && isID && label != text && f.parse(text) == text
}

// parse converts a text answer to the field's type, if it can.
func (f field) parse(text string) any {
	var value any
	if (f.Type == "number" || f.Type == "boolean") && json.Unmarshal([]byte(text), &value) == nil {
		return value
	}
	// A label wins over an ID: among the labels 2, 4 and 8, "2" means 2.
	for _, c := range f.Choices {
		if strings.EqualFold(c.name, text) || strings.EqualFold(c.Label, text) {
			return c.ID
		}
	}
	return text
}

// label returns the name of a choice, and reports whether the field has it.
func (f field) label(id string) (string, bool) {
	for _, c := range f.Choices {
		if c.ID == id {
			return cmp.Or(c.name, c.Label), true
		}
	}
	return "", false
}

var errRequired = errors.New("is required")

func (f field) check(value any) error {
	switch v := value.(type) {
	case nil:
		if f.Required {
			return errRequired
		}
		return nil
	case bool:
		if f.Type == "boolean" {
			return nil
		}
	case float64:
		if f.integer && v != math.Trunc(v) {
			return errors.New("must be an integer")
		}
		if f.Type == "number" && math.Abs(v) > maxExactInteger {
			return fmt.Errorf("must be between -%d and %[1]d, or the agent would get another number", int64(maxExactInteger))
		}
		if f.Type == "number" {
			return checkRange(v, f.Min, f.Max, "")
		}
	case string:
		if f.Type == "string" {
			return checkRange(float64(utf8.RuneCountInString(v)), f.minLength, f.maxLength, " characters")
		}
	case []any:
		if f.Multi {
			return f.checkChoices(v)
		}
	}
	if f.Type == "select" {
		return f.checkChoice(value)
	}
	return errors.New("must be a " + f.Type)
}

func (f field) checkChoices(list []any) error {
	if len(list) == 0 && f.Required {
		return errRequired
	}
	seen := map[any]bool{}
	for _, v := range list {
		if err := f.checkChoice(v); err != nil {
			return err
		}
		if seen[v] {
			return errors.New("repeats a choice")
		}
		seen[v] = true
	}
	return checkRange(float64(len(list)), f.minLength, f.maxLength, " choices")
}

func (f field) checkChoice(value any) error {
	s, isText := value.(string)
	_, offered := f.label(s)
	isChoice := isText && offered
	isOther := f.Other && strings.TrimSpace(s) != ""
	if isChoice || isOther {
		return nil
	}
	return errors.New("must be the ID of a choice, as a string")
}

func checkRange(n float64, low, high *float64, unit string) error {
	switch {
	case low != nil && n < *low:
		return fmt.Errorf("must be at least %v%s", *low, unit)
	case high != nil && n > *high:
		return fmt.Errorf("must be at most %v%s", *high, unit)
	}
	return nil
}

// describe returns a checked value as text, with labels in place of IDs.
func (f field) describe(value any) string {
	if list, ok := value.([]any); ok {
		labels := make([]string, len(list))
		for i, v := range list {
			labels[i] = f.describe(v)
		}
		return strings.Join(labels, ", ")
	}
	text := fmt.Sprint(value)
	label, _ := f.label(text)
	return cmp.Or(label, text)
}
