package pairing

import (
	"fmt"
	"slices"
	"testing"
)

// Covers R2650.
func TestFind(t *testing.T) {
	hasOTelSession := func(id string) bool { return slices.Contains([]string{"", "a", "a.b", "a.7", "a.otel"}, id) }
	for session, want := range map[string]string{
		"a": "a 1", "a.2": "a 2", "a.10": "a 10", "a.4294967295": "a 4294967295", "a.b.2": "a.b 2", "a.7": "a.7 1", "a.7.2": "a.7 2",
		"b": "", "b.2": "", "a.": "", ".2": "", "a.0": "", "a.1": "", "a.02": "", "a.+2": "", "a.2x": "", "a.1_0": "",
		"a.4294967296": "", "a.2.2": "", "a.otel": "",
	} {
		got := ""
		if id, part, ok := Find(session, hasOTelSession); ok {
			got = fmt.Sprintf("%s %d", id, part)
		}
		if got != want {
			t.Errorf("%q: %q, want %q", session, got, want)
		}
	}
}

// Each part has one name. Covers R2650.
func FuzzSplit(f *testing.F) {
	for _, session := range []string{"", "a", "a.1", "a.2", "a.02", ".2", "a.otel", ".otel"} {
		f.Add(session)
	}
	f.Fuzz(func(t *testing.T, session string) {
		if id, part := Split(session); Part(id, part) != session {
			t.Errorf("%q is part %d of %q", session, part, id)
		}
		if id, isOTelSession := CutOTelSuffix(session); isOTelSession && (id == "" || OTelSession(id) != session) {
			t.Errorf("%q is the OpenTelemetry session of %q", session, id)
		}
	})
}
