package client

import "testing"

// The same check guards an answer from a person, and one that a relay hands over.
//
// Covers R5103.
func FuzzOnlyFittingValuesAreReturned(f *testing.F) {
	fields, err := addFields(object{}, []Field{{ID: "euros", Type: "number", Min: new(1.0), Max: new(120.0)}})
	if err != nil {
		f.Fatal(err)
	}
	for _, values := range []string{`{"euros":80}`, `{"euros":121}`, `{"euros":80,"euros":121}`, `{"Euros":80}`, `{"euros":80,"to":"x"}`, `null`, ``} {
		f.Add([]byte(values))
	}
	f.Fuzz(func(t *testing.T, values []byte) {
		a, err := Answer{Allowed: true}.withValues(fields, values)
		if euros, _ := a.Values["euros"].(float64); err == nil && (len(a.Values) != 1 || euros < 1 || euros > 120) {
			t.Errorf("it takes %+v", a)
		}
		if a, _ := (Answer{Option: "deny"}).withValues(fields, values); a.Values != nil {
			t.Errorf("a Deny has %+v", a)
		}
	})
}
