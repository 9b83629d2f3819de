package aep

import "testing"

func TestFilterAllowsSource(t *testing.T) {
	f := func(filter, source string, want bool) {
		t.Helper()
		parsed, err := ParseFilter([]byte(filter))
		if err != nil {
			t.Fatal(err)
		}
		if got := parsed.AllowsSource(source); got != want {
			t.Errorf("%s allows %q: got %v, want %v", filter, source, got, want)
		}
	}
	f(`{"agent":"a"}`, "aep://h/agent/a/session/s", true)
	f(`{"agent":"a"}`, "aep://h/agent/ab", false)
	f(`{"agent":"a"}`, "aep://h/agent/%", false)
	f(`{"agent":"a b"}`, "aep://h/agent/a%20b", true)
	f(`{"agent":"a"}`, "urn:x/agent/b", true)
	f(`{"session":"s"}`, "aep://h/agent/a", true)
	f(`{"session":"s","agent":"a"}`, "aep://h/agent/a/session/t", false)
	f(`{"agent":"a","source":"aep://h/agent/b"}`, "aep://h/agent/b", true)
}
