package form

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
)

// Fixed limits of a form.
const (
	MaxFields      = 16
	MaxStringBytes = 4096

	// maxFieldNumber is the limit up to which a float64 tells all integers apart.
	maxFieldNumber = 1<<53 - 1
)

// Fields are those of a question that is allowed with a value for each (R5090).
type Fields []Field

// Field is an element of data.fields.
type Field struct {
	ID       string   `json:"id"`
	Type     string   `json:"type"` // string, number or boolean
	Label    string   `json:"label"`
	Min      *float64 `json:"min,omitzero"` // inclusive, like Max
	Max      *float64 `json:"max,omitzero"`
	Required bool     `json:"required"`
}

// Parse returns the fields in a question's data. It fails if they say anything that
// [Fields.Check] would not enforce, or if an initial value does not fit.
func Parse(data []byte) (Fields, error) {
	var question struct {
		Fields  jsontext.Value `json:"fields"`
		Context struct {
			Defaults map[string]json.RawMessage `json:"defaults"`
		} `json:"context"`
	}
	if jsonv2.Unmarshal(data, &question) != nil {
		return nil, errors.New("a form's context and context.defaults must be objects")
	}
	var fields Fields
	if jsonv2.Unmarshal(question.Fields, &fields, jsonv2.RejectUnknownMembers(true)) != nil {
		return nil, errors.New("fields must be a list of objects with only id, type, label, required, and numbers as min and max")
	}
	if len(fields) == 0 || len(fields) > MaxFields {
		return nil, fmt.Errorf("a form needs 1 to %d fields (fixed limit)", MaxFields)
	}
	defaults := question.Context.Defaults
	for i, f := range fields {
		if f.ID == "" || slices.ContainsFunc(fields[:i], func(earlier Field) bool { return earlier.ID == f.ID }) {
			return nil, errors.New("each field needs an id of its own")
		}
		if err := f.validate(); err != nil {
			return nil, err
		}
		if initial, ok := defaults[f.ID]; ok && !f.fits(initial) {
			return nil, fmt.Errorf("the default of %w", f.misfit())
		}
		delete(defaults, f.ID)
	}
	if len(defaults) > 0 {
		return nil, errors.New("context.defaults has a member that is not the id of a field")
	}
	return fields, nil
}

// Check fails unless values has a fitting value for each field, and nothing else. The error
// quotes nothing of values, because readers of any ceiling may get it.
func (fields Fields) Check(values map[string]json.RawMessage) error {
	for _, f := range fields {
		if !f.fits(values[f.ID]) {
			return f.misfit()
		}
	}
	if len(values) > len(fields) {
		return errors.New("values has a member that is not the id of a field")
	}
	return nil
}

func (f Field) validate() error {
	low, high := f.bounds()
	switch {
	case f.Type != "string" && f.Type != "number" && f.Type != "boolean":
		return fmt.Errorf("field %.64q must have the type string, number or boolean", f.ID)
	case !f.Required:
		return fmt.Errorf("field %.64q must be required", f.ID)
	case f.Type != "number" && (f.Min != nil || f.Max != nil):
		return fmt.Errorf("field %.64q is not a number, so it takes no min or max", f.ID)
	case low > high:
		return fmt.Errorf("no number is within the min and max of field %.64q", f.ID)
	}
	return nil
}

func (f Field) bounds() (low, high float64) {
	low, high = -maxFieldNumber, maxFieldNumber
	if f.Min != nil {
		low = math.Max(low, *f.Min)
	}
	if f.Max != nil {
		high = math.Min(high, *f.Max)
	}
	return low, high
}

// fits takes a raw value, which is empty if it is missing.
func (f Field) fits(raw []byte) bool {
	var value any
	if jsonv2.Unmarshal(raw, &value) != nil { // also for ill-formed Unicode, and a number that overflows
		return false
	}
	switch v := value.(type) {
	case bool:
		return f.Type == "boolean"
	case float64:
		low, high := f.bounds()
		return f.Type == "number" && low <= v && v <= high
	case string:
		return f.Type == "string" && len(v) <= MaxStringBytes && strings.TrimFunc(v, isBlank) != ""
	}
	return false
}

// isBlank includes what JavaScript and Python trim, so that their clients take every checked value.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || ('\x1c' <= r && r <= '\x1f') }

// misfit returns an error that says what the field takes.
func (f Field) misfit() error {
	want := "true or false"
	switch f.Type {
	case "string":
		want = fmt.Sprintf("a string that is not blank, of at most %d bytes", MaxStringBytes)
	case "number":
		low, high := f.bounds()
		want = fmt.Sprintf("a number from %.16g to %.16g", low, high)
	}
	return fmt.Errorf("field %.64q must be %s", f.ID, want)
}
