package team

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// Covers R1523.
func TestLookAlikes(t *testing.T) {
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

// Covers R3051.
func TestRevokeFailsWhileAnEqualNameHasAccess(t *testing.T) {
	f := func(first, second string) {
		t.Helper()
		m := initialized(t)
		_, err := invite(m, first, "blue")
		fixture.NoError(t, err)
		person, err := NewPerson(second, "blue", []string{"observe"})
		fixture.NoError(t, err)
		_, warnings, err := m.Invite(person, "")
		if err != nil || !strings.Contains(fmt.Sprint(warnings), shellWord(first)) {
			t.Errorf("inviting %+q: %q, %v", second, warnings, err)
		}
		for range 2 { // repeating the command must not remove the other name
			_, _, err = m.Revoke(second, "")
			if !errors.Is(err, ErrOtherForm) || !strings.HasSuffix(err.Error(), shellWord(first)) {
				t.Errorf("revoking %+q: %v", second, err)
			}
			if people, _, _ := m.People(""); len(people) != 1 || people[0].Name != first {
				t.Errorf("revoking %+q leaves %+v", second, people)
			}
		}
		_, _, err = m.Revoke(first, "")
		fixture.NoError(t, err)
	}
	f("jose\u0301", "jos\u00e9")
	f("jos\u00e9", "jose\u0301")
	f("\u1100\u1175\u11b7", "\uae40")
}

// R3051: only access that the command was meant to end makes it fail.
func TestWhichGrantsOfAnEqualNameCount(t *testing.T) {
	f := func(grant, fleet string, want error) {
		t.Helper()
		text := fmt.Sprintf("[[grant]]\n%s\nmay = [\"publish\"]\ntoken_sha256 = \"%064d\"\n", strings.ReplaceAll(grant, "; ", "\n"), 1)
		m := initialized(t, accessFile, text)
		_, err := invite(m, "jos\u00e9", "blue")
		fixture.NoError(t, err)
		if _, _, err := m.Revoke("jos\u00e9", fleet); !errors.Is(err, want) {
			t.Errorf("%s, with --fleet %q: got %v, want %v", grant, fleet, err, want)
		}
	}
	f(`name = "jose\u0301"; fleet = "red"`, "", ErrOtherForm)
	f(`name = "jose\u0301"; fleet = "red"`, "blue", nil)
	f(`name = "jose\u0301/adapter"; fleet = "blue"`, "blue", ErrOtherForm)
	f(`name = "jose\u0301"; expires = 2020-01-02T03:04:05Z`, "", nil)
}

func TestAShellExpandsTheWordToTheName(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip(err)
	}
	for _, name := range []string{"jose\u03017", "-\u00e9 '\"$HOME` %s \\n!*"} {
		got, err := exec.Command("sh", "-c", "printf %s "+shellWord(name)).Output()
		if err != nil || string(got) != name {
			t.Errorf("%+q: got %+q, %v", name, got, err)
		}
	}
}

// Covers R1523.
func TestNewFleet(t *testing.T) {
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

// Covers R1524.
func TestPeopleIncludeGrantsWrittenByHand(t *testing.T) {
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
