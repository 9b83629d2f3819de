package hooks

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

// checkEvent validates the envelope and, if the schemas are present, the data
// at each capture level.
func checkEvent(t *testing.T, d Draft) {
	t.Helper()
	envelope := prune(object{
		"aep": "0.1", "time": "2026-01-01T00:00:00Z", "source": "urn:test", "agent": "agent", "id": d.ID,
		"type": d.Type, "session": d.Session, "run": d.Run, "cause": d.Cause, "subject": d.Subject, "severity": d.Severity,
	})
	if d.Session != "" {
		envelope["seq"] = 0
	}
	var scanner aep.Scanner
	err := scanner.Scan(encode(envelope))
	if err == nil {
		_, err = scanner.Event()
	}
	if err != nil {
		t.Errorf("%v: %v", envelope, err)
	}
	if _, found := outside.Find("aep/schemas"); !found || strings.HasPrefix(d.Type, "x.") {
		return
	}
	text := outside.Read(t, "aep/schemas/types/"+d.Type+".schema.json")
	s := decode[*jsonSchema](t, text)
	for _, level := range []string{"metadata", "redacted", "full"} {
		if data := encode(published(d, level)); !s.accepts(decode[any](t, data)) {
			t.Errorf("%s at %s violates its schema: %s", d.Type, level, data)
		}
	}
}

// jsonSchema has the keywords that constrain the mapped events.
type jsonSchema struct {
	Type, Const     any
	Enum            []any
	Minimum         *float64
	Required        []string
	Properties      map[string]*jsonSchema
	Items, If, Then *jsonSchema
}

func (s *jsonSchema) accepts(value any) bool {
	if s == nil {
		return true
	}
	if s.Const != nil && s.Const != value || s.Enum != nil && !slices.Contains(s.Enum, value) ||
		s.If.accepts(value) && !s.Then.accepts(value) {
		return false
	}
	switch v := value.(type) {
	case string:
		return s.allows("string")
	case bool:
		return s.allows("boolean")
	case float64:
		return (s.allows("number") || s.allows("integer") && v == math.Trunc(v)) && (s.Minimum == nil || v >= *s.Minimum)
	case []any:
		return s.allows("array") && !slices.ContainsFunc(v, func(item any) bool { return !s.Items.accepts(item) })
	case object:
		for key, item := range v {
			if !s.Properties[key].accepts(item) {
				return false
			}
		}
		return s.allows("object") && !slices.ContainsFunc(s.Required, func(key string) bool { return v[key] == nil })
	}
	return s.allows("null")
}

func (s *jsonSchema) allows(name any) bool {
	names, _ := s.Type.([]any)
	return s.Type == nil || s.Type == name || slices.Contains(names, name)
}
