package render

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// genericFields is how many members of an unknown payload are shown.
	genericFields = 8
	// listed is how many names of a list are shown.
	listed = 6
)

// summary collects the words that describe one event.
type summary struct {
	Event
	words []string
}

// Summary describes an event's payload, unescaped. A registered type (AEP-0002,
// section 4) is described by its schema, any other by its subject and first
// data members. Who acted comes first.
func (e Event) Summary() string {
	s := summary{Event: e}
	if tell := summarizers[e.Type]; tell != nil {
		tell(&s)
	} else if e.Type == aep.TypeUsage {
		s.text("gen_ai.request.model")
		s.usage()
	} else if e.Type == aep.TypeTitled {
		s.text("title")
	} else if e.Type == aep.TypeReplied {
		s.text("text")
	}
	if len(s.words) == 0 && !e.saysOnlyWho() {
		s.generic()
	}
	if actor := e.actor(); actor != "" {
		s.words = slices.Insert(s.words, 0, actor)
	}
	return strings.Join(s.words, " ")
}

// add appends the words that are not empty.
func (s *summary) add(words ...string) {
	for _, w := range words {
		if w != "" {
			s.words = append(s.words, w)
		}
	}
}

// tag adds name=value if there is a value.
func (s *summary) tag(name, value string) {
	if value != "" {
		s.words = append(s.words, name+"="+value)
	}
}

// text adds the scalar at a path.
func (s *summary) text(path ...string) { s.add(s.Data.Text(path...)) }

// millis adds the duration at a path.
func (s *summary) millis(path ...string) {
	if ms, ok := s.Data.Millis(path...); ok {
		s.add(FormatMillis(ms))
	}
}

// colon returns "a: b", or whichever is not empty.
func colon(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + ": " + b
}

// failure adds the error of a payload.
func (s *summary) failure() { s.add(s.Data.Failure()) }

// Failure formats the error member, which is a string or has a type and a
// message.
func (p Payload) Failure() string {
	return colon(p.Text("error", "type"), p.Text("error", "message")) + p.Text("error")
}

// RunFailure says why a run failed, or "" if the agent does not know.
func (p Payload) RunFailure() string {
	if reason := p.Text("reason"); reason != "unknown" {
		return colon(reason, p.Failure())
	}
	return p.Failure()
}

// usage adds input and output tokens and the cost.
func (s *summary) usage() {
	in, out := s.Data.Text("gen_ai.usage.input_tokens"), s.Data.Text("gen_ai.usage.output_tokens")
	if in+out != "" {
		s.tag("tokens", dash(in)+"/"+dash(out))
	}
	s.tag("cost", rounded(s.Data.Text("cost", "total"))+s.Data.Text("cost", "currency"))
}

// rounded cuts the noise that adding floats leaves in a number.
func rounded(number string) string {
	const digits = 12
	if n, err := strconv.ParseFloat(number, 64); err == nil && len(number) > digits {
		return strconv.FormatFloat(n, 'g', digits, 64)
	}
	return number
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// tool adds the tool's name and call.
func (s *summary) tool() {
	name := s.Data.Text("tool", "name")
	if name == "" {
		name = s.Subject
	}
	s.add(name)
	s.text("tool", "call_id")
}

// content adds the first of the named members that is present. Objects are
// shown as JSON.
func (s *summary) content(names ...string) {
	for _, name := range names {
		switch v := s.Data[name].(type) {
		case nil:
			continue
		case string:
			s.add(v)
		default:
			s.add(compact(v))
		}
		return
	}
}

// Answer returns the answer of an attention request in words: the option, the
// text, or the values as JSON.
func (p Payload) Answer() string {
	answer := p.Object("answer")
	var words []string
	for _, name := range []string{"option", "text"} {
		if text := answer.Text(name); text != "" {
			words = append(words, text)
		}
	}
	if values := answer.Object("values"); len(values) > 0 {
		words = append(words, compact(values))
	}
	return strings.Join(words, " ")
}

// compact returns a decoded value as JSON again, without white space. Members
// are sorted by name.
func compact(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil {
		return "" // unreachable: v was decoded from JSON
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// count adds "n noun", with the member count or else the length of a list.
func (s *summary) count(list, noun string) {
	n := s.Data.Text("count")
	if n == "" {
		if s.Data[list] == nil {
			return
		}
		n = strconv.Itoa(len(s.Data.List(list)))
	}
	if n != "1" {
		noun += "s"
	}
	s.add(n + " " + noun)
}

// generic describes an unknown payload: the subject, then the members by name.
// Objects and arrays are shown by size.
func (s *summary) generic() {
	s.add(s.Subject)
	names := slices.Sorted(maps.Keys(s.Data))
	for i, name := range names {
		if i == genericFields {
			s.add("(" + strconv.Itoa(len(names)-i) + " more)")
			return
		}
		switch v := s.Data[name].(type) {
		case map[string]any:
			s.tag(name, "{"+strconv.Itoa(len(v))+"}")
		case []any:
			s.tag(name, "["+strconv.Itoa(len(v))+"]")
		case string:
			if strings.ContainsAny(v, " =") {
				v = `"` + v + `"`
			}
			s.tag(name, v)
		default:
			s.tag(name, s.Data.Text(name))
		}
	}
}
