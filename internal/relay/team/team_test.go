package team

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

var domains = []string{"relay.sluice.test"}

// testGroup is a group that this process may give a file, and not its own if possible.
func testGroup() int {
	if os.Geteuid() == 0 {
		return 4242
	}
	return os.Getegid()
}

// installed returns a machine with the package's unit and group, and with further
// files, given as name and text.
func installed(t *testing.T, files ...string) Machine {
	t.Helper()
	m := Machine{t.TempDir()}
	unit, err := os.ReadFile("../../../docs/deploy/sluice.service")
	fixture.NoError(t, err)
	for file := range slices.Chunk(append([]string{
		"/usr/lib/systemd/system/sluice.service", string(unit),
		"/etc/group", fmt.Sprintf("root:x:0:\nsluice:x:%d:\n", testGroup()),
		ownFile, "SLUICE_ACME_DIRECTORY=https://authority.sluice.test\n",
	}, files...), 2) {
		fixture.NoError(t, os.MkdirAll(filepath.Dir(m.path(file[0])), 0o755))
		fixture.NoError(t, os.WriteFile(m.path(file[0]), []byte(file[1]), 0o600))
	}
	return m
}

func initialized(t *testing.T, files ...string) Machine {
	t.Helper()
	m := installed(t, files...)
	_, err := m.Init(domains, Options{})
	fixture.NoError(t, err)
	return m
}

// contents returns the texts in /etc/sluice by their files' names.
func contents(t *testing.T, m Machine) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(m.path(configDir))
	fixture.NoError(t, err)
	texts := map[string]string{}
	for _, e := range entries {
		name := configDir + "/" + e.Name()
		text, err := os.ReadFile(m.path(name))
		fixture.NoError(t, err)
		texts[name] = string(text)
	}
	return texts
}

func wantOwner(t *testing.T, path string, mode fs.FileMode, user, group int) {
	t.Helper()
	info, err := os.Stat(path)
	fixture.NoError(t, err)
	if stat := info.Sys().(*syscall.Stat_t); info.Mode() != mode || int(stat.Uid) != user || int(stat.Gid) != group {
		t.Errorf("%s: %v %d:%d, want %v %d:%d", path, info.Mode(), stat.Uid, stat.Gid, mode, user, group)
	}
}

func invite(m Machine, name, fleet string) (auth.Invitation, error) {
	person, err := NewPerson(name, fleet, []string{"observe", "control"})
	if err != nil {
		return auth.Invitation{}, err
	}
	i, _, err := m.Invite(person, "")
	return i.Invitation, err
}

func revoke(m Machine, name, fleet string) ([]string, error) {
	fleets, _, err := m.Revoke(name, fleet)
	return fleets, err
}

// grants returns the grants of an access file as "name fleet rights".
func grants(t *testing.T, path string) (all []string) {
	t.Helper()
	text, err := os.ReadFile(path)
	fixture.NoError(t, err)
	access, err := auth.ParseAccessText(path, text)
	fixture.NoError(t, err)
	for _, g := range access.Grants() {
		all = append(all, fmt.Sprint(g.Name, " ", g.Fleet, " ", g.May))
	}
	return all
}

// Covers R1321.
func TestInitWritesTheSettingsOfATeam(t *testing.T) {
	m := installed(t)
	s, err := m.Init(domains, Options{})
	if err != nil || len(s.Wrote) != 3 || len(s.Warnings) > 0 || s.URL != "https://relay.sluice.test" {
		t.Fatalf("got %+v, %v", s, err)
	}
	for _, path := range s.Wrote {
		wantOwner(t, path, 0o640, os.Geteuid(), testGroup())
	}
	want := map[string]string{
		"SLUICE_DOMAIN": domains[0], "SLUICE_ACCESS": "/etc/sluice/access.toml",
		"SLUICE_SURFACES": "aep", "SLUICE_HISTORY": "1GiB", "SLUICE_DELAY": "250ms",
	}
	if got := parseVariables(contents(t, m)[teamFile]); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	if tokens, err := auth.ReadTokenFile(m.path(s.TokenFile)); err != nil || len(tokens) != 1 || len(grants(t, m.path(accessFile))) > 0 {
		t.Errorf("%d tokens, %v", len(tokens), err)
	}
	if s, err := (Machine{t.TempDir()}).Init(domains, Options{}); err != nil || len(s.Wrote) != 3 || len(s.Warnings) != 2 {
		t.Errorf("without the package's unit and group: %+v, %v", s, err)
	}
}

// Covers R1322.
func TestInitOverwritesNothing(t *testing.T) {
	m := installed(t, tokenFile, "the-operators-token\n", accessFile, "fleet_defaults.owners = true\n", ownFile, "SLUICE_HISTORY='5GiB'\n")
	want := contents(t, m)
	for _, kept := range []int{2, 3} {
		s, err := m.Init(domains, Options{})
		if err != nil || len(s.Kept) != kept || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], `sluice.env" sets SLUICE_HISTORY to "5GiB"`) {
			t.Errorf("got %+v, %v", s, err)
		}
		got := contents(t, m)
		if want[teamFile] = got[teamFile]; !maps.Equal(got, want) {
			t.Errorf("the files are now %q", got)
		}
	}
}

// Covers R1322.
func TestInitWritesNothingThatCannotStart(t *testing.T) {
	f := func(name, text, want string) {
		t.Helper()
		m := installed(t, name, text)
		before := contents(t, m)
		if _, err := m.Init(domains, Options{}); err == nil || !strings.Contains(err.Error(), want) || !maps.Equal(contents(t, m), before) {
			t.Errorf("%q: got %v, want %q and no change", text, err, want)
		}
	}
	f(teamFile, "SLUICE_DOMAIN=other.sluice.test\nSLUICE_ACCESS=/a", `team.env" sets SLUICE_DOMAIN to "other.sluice.test"`)
	f(ownFile, "SLUICE_TLS_CERT=/c\nSLUICE_TLS_KEY=/k", "cannot be combined")
	f(ownFile, "SLUICE_ACCESS=", `sets SLUICE_ACCESS to ""`)
	f(ownFile, "AEP_TOKEN_FILE=", "clears AEP_TOKEN_FILE")
	f(accessFile, "[[grant]]\n", "line 1")
	f(tokenFile, "# none\n", "contains no token")
	f(tokenFile, "short\n", "shorter than")
	f(accessFile, "[[grant]]\nname = 'ci'\nmay = ['publish']\ntoken = '${CI_TOKEN}'\n", "unexpanded")
}

// R1323, R1325
func TestARunningRelayFollowsInviteAndRevoke(t *testing.T) {
	m := initialized(t)
	r := fixture.Run(t, fixture.Config(t, map[string]string{"SLUICE_ACCESS": m.path(accessFile)}))
	alice, err := invite(m, "alice", "blue")
	fixture.NoError(t, err)
	bob, err := invite(m, "bob", "blue")
	fixture.NoError(t, err)
	fixture.WantTexts(t, "grants", grants(t, m.path(accessFile)),
		[]string{"alice blue observe,control", "alice/adapter blue publish", "bob blue observe,control", "bob/adapter blue publish"})
	r.AwaitLog(t, "bob/adapter")
	hers := r.Stream(t, "", relaytest.StreamOptions{Token: alice.Token})
	his := r.Stream(t, "", relaytest.StreamOptions{Token: bob.Token})

	_, err = revoke(m, "alice", "")
	fixture.NoError(t, err)
	if last := hers.Block(); !strings.Contains(last.Raw, "token-revoked") {
		t.Errorf("her stream ends with %q", last.Raw)
	}
	hers.Ended()
	for token, want := range map[string]int{alice.AdapterToken: 401, bob.Token: 403, bob.AdapterToken: 202} {
		request := r.PostRequest("application/json", relaytest.Event{Session: "s"}.JSON(), "Authorization: Bearer "+token)
		if got := r.Do(t, "POST", request).Status; got != want {
			t.Errorf("publishing gets %d, want %d", got, want)
		}
	}
	his.Event()
}

// Covers R1324.
func TestEditsKeepOwnerModeAndLink(t *testing.T) {
	const target, comment = "/srv/grants.toml", "# ask Carol\n"
	m := initialized(t, target, comment, ownFile, "SLUICE_ACCESS=/etc/sluice/link\n")
	link, user := m.path("/etc/sluice/link"), os.Geteuid()
	fixture.NoError(t, os.Remove(link))
	fixture.NoError(t, os.Symlink("../.."+target, link))
	if user == 0 {
		user = 4243
	}
	fixture.NoError(t, os.Chown(link, user, testGroup()))
	fixture.NoError(t, os.Chmod(link, 0o440))
	old, err := os.Open(link)
	fixture.NoError(t, err)
	defer old.Close()

	_, err = invite(m, "alice", "blue")
	fixture.NoError(t, err)
	if info, err := old.Stat(); err != nil || info.Size() != int64(len(comment)) || len(grants(t, m.path(target))) != 2 {
		t.Errorf("the link's target is not replaced by a rename: %v", err)
	}
	_, err = revoke(m, "alice", "blue")
	if got := contents(t, m)["/etc/sluice/link"]; err != nil || got != comment {
		t.Errorf("got %q, %v", got, err)
	}
	wantOwner(t, m.path(target), 0o440, user, testGroup())

	fixture.NoError(t, os.Remove(link))
	fixture.NoError(t, os.Symlink(initialized(t).path(accessFile), link))
	if _, err := invite(m, "alice", "blue"); err == nil || !strings.Contains(err.Error(), "outside") {
		t.Errorf("a link out of the root: %v", err)
	}
}

// Covers R1324.
func TestInvitesAtOnceAllCount(t *testing.T) {
	const people = 8
	m := initialized(t)
	var wg sync.WaitGroup
	for i := range people {
		wg.Go(func() {
			if _, err := invite(m, fmt.Sprint("p", i), "blue"); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if got := grants(t, m.path(accessFile)); len(got) != 2*people {
		t.Errorf("got %q", got)
	}
}

// R1323, R1324, R1325
func TestAFailedEditChangesNothing(t *testing.T) {
	m := initialized(t, accessFile, "max_fleets = 2\n")
	_, err := invite(m, "alice", "blue")
	fixture.NoError(t, err)
	before := contents(t, m)
	f := func(_ any, err error) string {
		t.Helper()
		if err == nil || !maps.Equal(contents(t, m), before) {
			t.Fatalf("got %v, and the files %q", err, contents(t, m))
		}
		return err.Error()
	}
	for got, want := range map[string]string{
		f(invite(m, "alice", "blue")):                  "sluice revoke alice --fleet blue",
		f(invite(m, "bob", "green")):                   "max_fleets",
		f(invite(m, "alice/adapter", "blue")):          "name: must be",
		f(invite(installed(t), "bob", "blue")):         "sluice init",
		f(invite(Machine{t.TempDir()}, "bob", "blue")): "sluice init",
		f(revoke(m, "alcie", "")):                      "lists alice (blue)",
		f(revoke(m, "alice", "green")):                 `no access to the fleet "green"`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Covers R1325.
func TestRevokeTakesOneFleetOrAll(t *testing.T) {
	m := initialized(t)
	for _, fleet := range []string{"blue", "green", "red"} {
		_, err := invite(m, "alice", fleet)
		fixture.NoError(t, err)
	}
	for _, c := range [][2]string{{"green", "green"}, {"", "blue red"}} {
		if fleets, err := revoke(m, "alice", c[0]); err != nil || strings.Join(fleets, " ") != c[1] {
			t.Errorf("fleet %q: got %q, %v", c[0], fleets, err)
		}
	}
	if got := contents(t, m)[accessFile]; got != accessText+fmt.Sprintf(ownersText, true) {
		t.Errorf("got %q", got)
	}
}

func parseVariables(text string) map[string]string {
	variables, _ := service.ParseEnvironment(text)
	return variables
}
