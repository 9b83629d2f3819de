package otlp

import (
	"encoding/json"
	"math"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

// checkEvents admits each event as the relay does and, if the specification is
// present, validates it against the schemas.
func checkEvents(t *testing.T, r Result) {
	t.Helper()
	for _, e := range r.Events {
		text := e.AppendJSON(nil, e.Session+".otel", 1)
		var scanner aep.Scanner
		if err := scanner.Scan(text); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		admitted, err := scanner.Event()
		if err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		if admitted.Capture() != aep.LevelMetadata || aep.SourceHost(e.Source) != e.Host || e.Session == "" || len(text) > 4096 {
			t.Errorf("wrong level, host, session or length: %s", text)
		}
		if _, err := url.PathUnescape(e.Source); err != nil || strings.ContainsAny(e.Source, ` "<>?#@`) {
			t.Errorf("the source is no URI: %s", text)
		}
		if all := schemas(); all != nil {
			value := decode[kv](t, text)
			if !all["aep-event"].accepts(value) || e.Type != aep.TypeUsage && !all[e.Type].accepts(value["data"]) {
				t.Errorf("violates its schema: %s", text)
			}
		}
	}
}

var schemas = sync.OnceValue(func() map[string]*schema {
	schemasDir, found := outside.Find("aep/schemas")
	if !found {
		return nil
	}
	all := map[string]*schema{}
	for _, name := range []string{
		"aep-event", sessionStarted, sessionEnded, runStarted, runFinished, runFailed, toolRequested, toolCompleted, toolFailed, toolDenied,
	} {
		dir := schemasDir + "/"
		if name != "aep-event" {
			dir += "types/"
		}
		text, err := os.ReadFile(dir + name + ".schema.json")
		if err != nil {
			panic(err)
		}
		s := new(schema)
		if err := json.Unmarshal(text, s); err != nil {
			panic(err)
		}
		all[name] = s
	}
	return all
})

// schema has the keywords that constrain the mapped events. It is stricter than
// JSON Schema: a member must be listed, and allowed at level metadata.
type schema struct {
	Type, Const          any
	Enum                 []any
	Pattern              *regexp.Regexp
	Minimum, MinLength   float64
	Required             []string
	Properties           map[string]*schema
	AdditionalProperties *schema
	Capture              string `json:"x-aep-capture"`
}

func (s *schema) accepts(value any) bool {
	if s == nil || s.Capture != "" && s.Capture != "metadata" ||
		s.Const != nil && s.Const != value || s.Enum != nil && !slices.Contains(s.Enum, value) {
		return false
	}
	is := func(name any) bool {
		names, _ := s.Type.([]any)
		return s.Type == nil || s.Type == name || slices.Contains(names, name)
	}
	switch v := value.(type) {
	case string:
		return is("string") && float64(len(v)) >= s.MinLength && (s.Pattern == nil || s.Pattern.MatchString(v))
	case float64:
		return (is("number") || is("integer") && v == math.Trunc(v)) && v >= s.Minimum
	case kv:
		for key, item := range v {
			if s.Properties != nil && !s.Properties[key].accepts(item) && (s.Properties[key] != nil || !s.AdditionalProperties.accepts(item)) {
				return false
			}
		}
		return is("object") && !slices.ContainsFunc(s.Required, func(key string) bool { return v[key] == nil })
	}
	return false
}
