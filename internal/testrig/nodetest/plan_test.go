package nodetest

import (
	"io/fs"
	"os"
	"regexp"
	"testing"
	"testing/fstest"
)

func TestPlanTakesVersionsFromTheRepository(t *testing.T) {
	repository := fstest.MapFS{
		".ci/npm-before":                  {Data: []byte("2030-01-02\n")},
		".ci/js/package.json":             {Data: []byte(`{"dependencies": {"@s/tool": "1.0.0"}}`)},
		"docs/examples/shop/package.json": {Data: []byte(`{"dependencies": {"a": "2.0.0", "b": "3.0.0"}, "overrides": {"b": "$b"}}`)},
	}
	// An empty want is an error.
	f := func(p Packages, want string) {
		t.Helper()
		got, err := p.plan(repository)
		if got.manifest != want || (err != nil) != (want == "") {
			t.Errorf("%v: got %s, %v; want %s", p, got.manifest, err, want)
		}
		if err == nil && got.before != "2030-01-02" {
			t.Errorf("%v: the date is %q", p, got.before)
		}
	}
	f(Packages{Names: []string{"@s/tool", "a"}}, `{"dependencies":{"@s/tool":"1.0.0","a":"2.0.0"}}`)
	f(Packages{Names: []string{"@s/tool@0.9.0", "old@npm:a@1.0.0"}}, `{"dependencies":{"@s/tool":"0.9.0","old":"npm:a@1.0.0"}}`)
	f(Packages{Example: "shop", Names: []string{"@s/tool"}}, `{"dependencies":{"@s/tool":"1.0.0","a":"2.0.0","b":"3.0.0"},"overrides":{"b":"$b"}}`)
	f(Packages{Names: []string{"unlisted"}}, "")
	f(Packages{Example: "missing"}, "")
}

// .ci/check-js installs the examples' packages together, and .ci/npm-examples
// reads only exact versions.
func TestTheExamplesAgreeOnExactVersions(t *testing.T) {
	repository := os.DirFS("../../..")
	pinned, err := pinnedVersions(repository)
	if err != nil {
		t.Fatal(err)
	}
	files, err := fs.Glob(repository, "docs/examples/*/package.json")
	if len(files) == 0 {
		t.Fatal("no example has a package.json:", err)
	}
	exact := regexp.MustCompile(`^\d+\.\d+\.\d+$`)
	for _, file := range files {
		m, err := readManifest(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		for name, version := range m.Dependencies {
			if !exact.MatchString(version) || version != pinned[name] {
				t.Errorf("%s has %s %s; want one exact version everywhere, and found %s", file, name, version, pinned[name])
			}
		}
	}
}
