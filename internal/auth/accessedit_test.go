package auth

import (
	"errors"
	"strings"
	"testing"
)

func named(name string) func(*Grant) bool { return func(g *Grant) bool { return g.Name == name } }

func accessText(t *testing.T, text string) AccessText {
	t.Helper()
	a, err := ParseAccessText("access.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// R1324
func TestAddingAndRemovingAGrantRestoresTheText(t *testing.T) {
	for _, text := range []string{
		"# nobody yet\n",
		byteOrderMark + "# from Windows\r\n[fleet.blue]\r\nbuffer = 5 # small\r\n",
		"[[grant]]\nname = 'wall'\nmay = ['observe']\ntoken = 'w'\n[grant.filter]\ntype = ['run.*']\n\n# the end\n\n",
	} {
		added, err := accessText(t, text).With("her-token", "zoë", "blue", Observe|Control)
		if err != nil {
			t.Fatal(err)
		}
		got, all := string(added.Bytes()), added.Grants()
		if g := all[len(all)-1]; g.Name != "zoë" || g.Fleet != "blue" || g.May != Observe|Control ||
			added.access.grants[len(all)-1].digest != digestOf([]byte("her-token")) {
			t.Errorf("the new grant is %+v", g)
		}
		if crlf := strings.Count(got, "\r\n"); !strings.HasPrefix(got, text) || strings.Contains(got, "her-token") || crlf != 0 && crlf != strings.Count(got, "\n") {
			t.Errorf("%q became %q", text, got)
		}
		if removed, err := added.Without(named("zoë")); err != nil || string(removed.Bytes()) != text {
			t.Errorf("%q became %q, %v", text, removed.Bytes(), err)
		}
	}
}

// R1325
func TestRemovingAHandWrittenGrant(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got, err := accessText(t, text).Without(named("a")); err != nil || string(got.Bytes()) != want {
			t.Errorf("%q became %q, %v; want %q", text, got.Bytes(), err, want)
		}
	}
	const a, b = "[[grant]]\nname = 'a'\nmay = [\n  'observe',\n]\ntoken = 'a'\n", "[[grant]]\nname = 'b'\nmay = ['observe']\ntoken = 'b'\n"
	f(a, "# No grants.\n")
	f(a+"# about b\n"+b, "# about b\n"+b)
	f(b+"\n  [[ 'grant' ]] # goes\n# stays\nname = 'a'\nmay = ['observe']\ntoken = 'a'", b+"# stays\n")
	f(b+a+"[fleet.blue]\n[grant.filter]\ntype = ['run.*']\n", b+"[fleet.blue]\n")
}

// R1324
func TestGrantsInAnInlineArrayAreNotEdited(t *testing.T) {
	a := accessText(t, "grant = [{name = 'a', may = ['observe'], token = 'a'}]")
	_, adding := a.With("b", "b", "blue", Observe)
	_, removing := a.Without(named("a"))
	if !errors.Is(adding, errNotTables) || !errors.Is(removing, errNotTables) {
		t.Errorf("got %v and %v", adding, removing)
	}
}

func FuzzAccessTextEdits(f *testing.F) {
	f.Add("# c")
	f.Add("[[grant]]\nname='a'\nmay=['observe']\ntoken='a'\n[fleet.x]\n[grant.filter]\ntype=['a.b']\n")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := ParseAccessText("access.toml", []byte(strings.ReplaceAll(text, "keys", ""))) // which would name a file
		if err != nil {
			return
		}
		if added, err := a.With("a token with spaces", "new", DefaultFleet, Observe); err == nil {
			a = added
		}
		if removed, err := a.Without(func(*Grant) bool { return true }); err != nil && !errors.Is(err, errNotTables) || err == nil && len(removed.Grants()) > 0 {
			t.Errorf("%q became %q, %v", a.text, removed.text, err)
		}
	})
}
