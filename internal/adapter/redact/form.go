package redact

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// field is the part of a form field that decides how its answer is treated.
type field struct {
	ID, Type, Label string
	Choices         []choice
}

type choice struct{ ID string }

// formValues reduces the answers to a form (AEP-0006). Numbers, booleans and
// offered choices are metadata; anything else is free text. Answers to fields
// that the form does not have are dropped.
func (rd *reducer) formValues(v any) map[string]any {
	out := map[string]any{}
	var fields []field
	if json.Unmarshal(encode(rd.Fields), &fields) != nil {
		return out
	}
	values, _ := generic(v).(map[string]any)
	c := copier{rd.redactor, maxRedactedBytes}
	for _, f := range fields {
		switch value := generic(values[f.ID]); {
		case f.isStructural(value):
			out[f.ID] = value
		case value != nil && rd.level == aep.LevelRedacted:
			out[f.ID] = c.named(value, f.asksForCredential(), 0)
		}
	}
	return out
}

// asksForCredential judges a label apart from the description that follows it.
func (f field) asksForCredential() bool {
	return isCredential(f.ID) || isCredential(f.Label) || slices.ContainsFunc(strings.Split(f.Label, " — "), isCredential)
}

func (f field) isStructural(value any) bool {
	switch v := value.(type) {
	case bool:
		return f.Type == "boolean"
	case int, int64, float64, json.Number:
		return f.Type == "number"
	case string:
		return slices.Contains(f.Choices, choice{v})
	case []any:
		return f.Type == "select" && !slices.ContainsFunc(v, func(e any) bool { return !f.isStructural(e) })
	}
	return false
}
