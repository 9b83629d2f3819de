package team

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/fixture"
)

func TestR1523LookAlikes(t *testing.T) {
	f := func(first, second string, alike bool) {
		t.Helper()
		m := initialized(t)
		_, err := invite(m, first, "blue")
		fixture.NoError(t, err)
		_, _, missing := m.Revoke(second, "")
		person, err := NewPerson(second, "blue", []string{"observe"})
		fixture.NoError(t, err)
		_, invited, err := m.Invite(person, "")
		fixture.NoError(t, err)
		_, listed, err := m.People("")
		fixture.NoError(t, err)
		_, revoked, err := m.Revoke(second, "")
		fixture.NoError(t, err)
		for _, said := range []any{missing, invited, listed, revoked} {
			if strings.Contains(fmt.Sprint(said), fmt.Sprintf("%+q", first)) != alike {
				t.Errorf("%+q after %+q: %v", second, first, said)
			}
		}
	}
	f("Dana.Ito", "dana.ito", true)
	f("jos\u00e9", "JOSE\u0301", true)
	f("\uff44ana", "dana", true)
	f("STRASSE", "stra\u00dfe", true)
	f("dana\ufe0f", "dana", true)
	f("jos\u00e9", "jose", false)
}

func TestR1523NewFleet(t *testing.T) {
	m := initialized(t)
	for i, c := range [][2]string{
		{"blue", "the fleet blue is new"}, {"blue", ""}, {"bleu", "the fleet bleu is new; the others are blue"}, {"default", ""},
	} {
		person, err := NewPerson(fmt.Sprint("p", i), c[0], []string{"observe"})
		fixture.NoError(t, err)
		if _, warnings, err := m.Invite(person, ""); err != nil || strings.Join(warnings, "\n") != c[1] {
			t.Errorf("%s: got %q, %v", c[0], warnings, err)
		}
	}
}

func TestR1524PeopleIncludeGrantsWrittenByHand(t *testing.T) {
	var text string
	for i, g := range []string{
		`name = "zoe/adapter"; fleet = "red"; may = ["publish"]`,
		`name = "Ops"; fleet = "red"; may = ["observe"]; expires = 2020-01-02T03:04:05Z`,
	} {
		text += fmt.Sprintf("[[grant]]\n%s\ntoken_sha256 = \"%064d\"\n", strings.ReplaceAll(g, "; ", "\n"), i+1)
	}
	m := initialized(t, accessFile, text)
	_, err := invite(m, "alice", "blue")
	fixture.NoError(t, err)
	for fleet, want := range map[string][]string{
		"":    {"alice blue [observe control] true 1", "Ops red [observe] false 2020", "zoe red [] true 1"},
		"red": {"Ops red [observe] false 2020", "zoe red [] true 1"},
	} {
		people, _, err := m.People(fleet)
		fixture.NoError(t, err)
		var got []string
		for _, p := range people {
			got = append(got, fmt.Sprintf("%s %s %v %v %d", p.Name, p.Fleet, p.May, p.Adapter, p.Expires.Year()))
		}
		fixture.WantTexts(t, "people", got, want)
	}
}

func FuzzValidName(f *testing.F) {
	model := regexp.MustCompile(`^[\pL\pN][\pL\pM\pN._@+-]{0,59}$`)
	for _, name := range []string{"", "a.b_c@d+e-f", "-a", "\u0301", "e\u0301", "a/b", "a b", "a\n", "a\xff", "½", strings.Repeat("é", 60), strings.Repeat("a", 61)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if got := validName(name); got != model.MatchString(name) {
			t.Errorf("%+q: got %v", name, got)
		}
	})
}
