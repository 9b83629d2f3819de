package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/form"
)

// Field is a value that a person gives with an Allow.
type Field struct {
	ID    string
	Type  string // "string", "number" or "boolean"
	Label string // the default is the ID
	// Default is the initial value, or nil. Like the prompt, it is hidden by a lower ceiling.
	Default any
	// Min and Max are the inclusive bounds of a number, such as new(120.0). Every reader sees them.
	Min, Max *float64
}

// addFields makes a question's data that of a form, and returns the check of its values.
func addFields(data object, fields []Field) (form.Fields, error) {
	var list form.Fields
	defaults := object{}
	for _, f := range fields {
		list = append(list, form.Field{ID: f.ID, Type: f.Type, Label: cmp.Or(f.Label, f.ID), Min: f.Min, Max: f.Max, Required: true})
		if f.Default != nil {
			defaults[f.ID] = f.Default
		}
	}
	data["kind"] = "form"
	data["fields"] = list
	if len(defaults) > 0 {
		data["context"] = object{"defaults": defaults}
	}
	text, err := json.Marshal(data)
	if err != nil {
		return nil, usage("a field's default or bound is not valid: %w", err)
	}
	checked, err := form.Parse(text)
	if err != nil {
		return nil, usage("%w", err)
	}
	return checked, nil
}

// withValues adds the values to an answer, if they fit it and the fields. Given may be nil.
func (a Answer) withValues(fields form.Fields, given value) (Answer, error) {
	var raw map[string]json.RawMessage
	if given != nil && json.Unmarshal(given, &raw) != nil {
		return Answer{}, errors.New("an answer's values must be an object")
	}
	switch {
	case fields != nil && a.Allowed:
	case len(raw) > 0:
		return Answer{}, errors.New("only the Allow of a question with fields takes values")
	default:
		return a, nil
	}
	if err := fields.Check(raw); err != nil {
		return Answer{}, err
	}
	if err := json.Unmarshal(given, &a.Values); err != nil {
		return Answer{}, fmt.Errorf("reading the values: %w", err)
	}
	return a, nil
}
