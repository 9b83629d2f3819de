package store

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// maxNeedles bounds the searches in one text, which must stay cheaper than parsing it.
	maxNeedles = 8
	// maxNeedleFilterBytes bounds the filters that are searched for needles.
	maxNeedleFilterBytes = 4 << 10
)

// needles is a quick prefilter for stored events. It holds sets of substrings, and the JSON
// text of any event that matches the filter contains at least one substring from each set.
// Searching for them is several times faster than parsing the event (R3114). The zero value
// rules out nothing.
type needles [][][]byte

func needlesOf(f *aep.Filter) (n needles) {
	var tests map[string][]any
	if text := f.Canonical(); len(text) > maxNeedleFilterBytes || json.Unmarshal([]byte(text), &tests) != nil {
		return nil
	}
	room := maxNeedles
	for _, name := range slices.Sorted(maps.Keys(tests)) {
		if set := needleSet(name, tests[name]); len(set) > 0 && len(set) <= room {
			n = append(n, set)
			room -= len(set)
		}
	}
	return n
}

// needleSet returns the substrings for a filter's test of one attribute. It returns nil if an
// event could pass the test without containing any of the values literally.
func needleSet(name string, values []any) (set [][]byte) {
	if name == "severity" || name == "capture" { // they have defaults
		return nil
	}
	mayBeEscaped := func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }
	for _, value := range values {
		text, isString := value.(string) // a number has many spellings
		if !isString || strings.ContainsFunc(text, mayBeEscaped) {
			return nil
		}
		if prefix, isPattern := strings.CutSuffix(text, "*"); isPattern {
			set = append(set, []byte(prefix))
		} else {
			set = append(set, []byte(text+`"`))
		}
	}
	return set
}

// ruleOut reports whether the filter cannot match the event with this text.
func (n needles) ruleOut(text []byte) bool {
	has := func(needle []byte) bool { return bytes.Contains(text, needle) }
	for _, set := range n {
		if !slices.ContainsFunc(set, has) {
			// The text may still contain a needle in escaped form. Only these two JSON escapes
			// can stand for a character of a needle.
			return !has([]byte(`\u00`)) && !has([]byte(`\/`))
		}
	}
	return false
}
