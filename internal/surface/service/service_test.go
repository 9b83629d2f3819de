package service

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// machine makes a root with files, given as a path followed by its text.
func machine(t *testing.T, files ...string) {
	t.Helper()
	Root = t.TempDir()
	t.Cleanup(func() { Root = "/" })
	for file := range slices.Chunk(files, 2) {
		path := filepath.Join(Root, file[0])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(file[1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func deployed(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/deploy/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func mustLoad(t *testing.T) *Settings {
	t.Helper()
	s, err := Load()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Covers R1510.
func TestBuiltInUnitIsThePackagedOne(t *testing.T) {
	shipped, builtIn := section{}, section{}
	shipped.parse(deployed(t, "sluice.service"), "Service")
	builtIn.parse(packagedUnit, "Service")
	for key := range strings.FieldsSeq(`Environment EnvironmentFile UnsetEnvironment LoadCredential WorkingDirectory User Group
		SupplementaryGroups AmbientCapabilities StateDirectory RuntimeDirectory ProtectSystem ProtectHome PrivateTmp ReadWritePaths
		BindPaths BindReadOnlyPaths`) {
		if !slices.Equal(shipped[key], builtIn[key]) {
			t.Errorf("%s: the unit has %q, packagedUnit has %q", key, shipped[key], builtIn[key])
		}
	}
	machine(t, "/lib/systemd/system/sluice.service", deployed(t, "sluice.service"), Dir+"/sluice.env", deployed(t, "sluice.env"))
	if s := mustLoad(t); len(s.Warnings) > 0 {
		t.Errorf("the package's own files get the warnings %q", s.Warnings)
	}
}

// Covers R1510.
func TestLaterSettingsWin(t *testing.T) {
	machine(t,
		"/usr/lib/systemd/system/sluice.service", deployed(t, "sluice.service"),
		"/usr/lib/systemd/system/sluice.service.d/a.conf", "[Service]\nEnvironment=HIDDEN=1\n",
		"/etc/systemd/system/sluice.service.d/a.conf", "[Unit]\nEnvironment=OTHER=1\n[Service]\nEnvironment=A=unit B=unit C=unit \\\n# comment\n"+
			` "D=two words" 'E=\x41\s100%%' GONE=1`+"\nUnsetEnvironment=GONE\nLoadCredential=tokens:/secret/tokens\nEnvironment=AEP_TOKEN_FILE=%d/tokens\n",
		Dir+"/team.env", "B=team\nC=team\nSLUICE_ACCESS=etc/access.toml\n",
		Dir+"/sluice.env", "C=own\nAEP_HOST=\n")
	s := mustLoad(t)
	want := map[string]string{
		"A": "unit", "B": "team", "C": "own", "D": "two words", "E": "A 100%", "AEP_HOST": "",
		"AEP_TOKEN_FILE": "/secret/tokens", "SLUICE_ACCESS": "/etc/access.toml", "SLUICE_DATA": "/var/lib/sluice",
	}
	if !maps.Equal(s.variables, want) || !slices.Equal(s.Files, []string{"SLUICE_ACCESS"}) {
		t.Errorf("got %q with the files %q", s.variables, s.Files)
	}
}

func TestLoadNamesWhatIsMissing(t *testing.T) {
	f := func(want string, files ...string) {
		t.Helper()
		machine(t, files...)
		if _, err := Load(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f("install the package")
	f("more.env", "/etc/systemd/system/sluice.service", "[Service]\nEnvironmentFile=/etc/more.env")
	f("not UTF-8", Dir+"/sluice.env", "A=\xff")
}

// Covers R1510.
func TestEnvironmentFileSyntax(t *testing.T) {
	f := func(text string, doubts int, want ...string) {
		t.Helper()
		s := Settings{variables: map[string]string{}}
		got, err := parseEnvironment(text, s.variables)
		if pairs := slices.Sorted(slices.Values(s.Environ())); err != nil || len(got) != doubts || !slices.Equal(pairs, want) {
			t.Errorf("%q: got %q, %q, %v", text, pairs, got, err)
		}
	}
	f("# A=1\n ; B=2\n\n C = 3 \r\nD=", 0, "C=3", "D=")
	f("A=1GiB # more", 0, "A=1GiB # more")
	f("A=a\\\nb\\ \nB=x\"y\"\\z", 0, "A=ab ", `B=x"y"z`)
	f("A='a\\\n b' \"c\" d", 0, "A=a\\\n bcd")
	f(`A="\"\$\n`+"\\\n"+` "`, 0, `A="$\n `)
	f("A=$HOME%d", 0, "A=$HOME%d")
	f("export A=1\nsecret\n\uFEFFB=2\nC=3", 3, "C=3")
	f("# a\\\nA=1", 1, "A=1")
}

func TestSocketsAreThoseEnabled(t *testing.T) {
	const dir = "/etc/systemd/system/"
	machine(t, dir+"sluice.socket", deployed(t, "sluice.socket"), dir+"sluice-tls.socket", deployed(t, "sluice-tls.socket"),
		dir+"sockets.target.wants/sluice-tls.socket", "")
	got, err := Sockets()
	if want := []Socket{{true, parseListen("[::]:443")}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

// Covers R1511.
func TestSandboxLimitsWhatIsVisibleAndWritable(t *testing.T) {
	machine(t, Dir+"/sluice.env", "", "/etc/systemd/system/sluice.service.d/a.conf", "[Service]\nReadWritePaths=-/srv/data")
	s := mustLoad(t)
	for file, want := range map[string]bool{"/etc/key": true, "/homes/key": true, "/home/a/key": false, "/root/key": false, "/tmp/key": false} {
		if err := s.Visible(file); (err == nil) != want {
			t.Errorf("Visible(%s) = %v", file, err)
		}
	}
	for dir, want := range map[string]bool{"/var/lib/sluice/a": true, "/srv/data": true, "/srv/other": false, "/var/lib/sluice2": false} {
		if err := s.Writable(dir); (err == nil) != want {
			t.Errorf("Writable(%s) = %v", dir, err)
		}
	}
}

func FuzzParsers(f *testing.F) {
	f.Add("A='a' \"b\\\"\" c\\\n d\n# e\\")
	f.Add("[Service]\nEnvironment=\"A=\\x41\" \\\n B=\\")
	f.Fuzz(func(t *testing.T, text string) {
		unit := section{}
		unit.parse(text, "Service")
		unit.words("Environment")
		variables := map[string]string{}
		if doubts, _ := parseEnvironment(text, variables); len(doubts) > maxDoubts {
			t.Errorf("%d doubts", len(doubts))
		}
		for name, value := range variables {
			again := map[string]string{}
			quoted := name + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"`
			if _, err := parseEnvironment(quoted, again); err != nil || again[name] != value {
				t.Errorf("%q was read as %q, %v", quoted, again, err)
			}
		}
	})
}
