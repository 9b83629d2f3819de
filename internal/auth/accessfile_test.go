package auth

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

const (
	wallGrant  = "[[grant]]\nname = 'wall'\nmay = ['observe']\ntoken = 's3cret'\n"
	jwksIssuer = "[[issuer]]\nkeys = 'https://login.example/keys'\n" // never fetched
)

func mustParseAccess(t *testing.T, text string) *Access {
	t.Helper()
	access, err := ParseAccess("access.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return access
}

func loadAccess(t *testing.T, a *Auth, text string, tokens ...string) Changes {
	t.Helper()
	changes, err := a.Load(tokens, mustParseAccess(t, text))
	if err != nil {
		t.Fatal(err)
	}
	return changes
}

func grantInURL(t *testing.T, a *Auth, token string) *Grant {
	t.Helper()
	g, err := a.Authenticate(nil, token, time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// Covers R601.
func TestExampleAccessFile(t *testing.T) {
	example, err := os.ReadFile("../../docs/deploy/access.toml")
	if err != nil {
		t.Fatal(err)
	}
	if c := mustParseAccess(t, string(example)); c.Grants()+len(c.Issuers) != 0 {
		t.Error("the example grants something as shipped")
	}
	text := regexp.MustCompile(`(?m)^#(\S)`).ReplaceAllString(string(example), "$1")
	text = strings.NewReplacer("YOUR TOKEN", "w", "YOUR DIGEST", fmt.Sprintf("%X", sha256.Sum256([]byte("a"))), "\n", "\r\n").Replace(text)
	access := mustParseAccess(t, byteOrderMark+text)
	access.Issuers = nil // its address is only an example
	a := New()
	if _, err := a.Load(nil, access); err != nil {
		t.Fatal(err)
	}
	if g := grantInURL(t, a, "a"); g.May != Publish || g.EventsPerSecond != 1000 || !g.Sees("blue") || g.Sees(DefaultFleet) {
		t.Errorf("agents: %+v", g)
	}
	g := grantInURL(t, a, "w")
	got := fmt.Sprintln(g.Name, g.May, g.Filter.Canonical(), g.Capture, g.Expires.Year(), g.MaxConnections)
	if want := `wall observe {"type":["run.*","session.*"]} metadata 2030 10` + "\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	for fleet, want := range map[string]BufferLimits{"blue": {1000, 100, 256 << 20}, "red": {1000, 100, 16 << 20}, DefaultFleet: {}} {
		if got := a.FleetLimits(fleet); got.BufferLimits != want {
			t.Errorf("%s: %v, want %v", fleet, got, want)
		}
	}
}

// Covers R602.
func TestAccessFileErrorsNameTheLineAndNoSecret(t *testing.T) {
	const head = "[[grant]]\nname = 'b'\nmay = ['publish']\n"
	f := func(text, want string) {
		t.Helper()
		_, err := ParseAccess("f", []byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	f(byteOrderMark+" \r\n", "empty")
	f("\ns3cret = 1", "line 2: unknown key")
	f("[[grants]]", "line 1: unknown key")
	f("[grant]", "line 1: grant: must be written [[grant]]")
	f("\ngrant = [{name = 'a'}]", "line 2: may")
	f(head+"token = s3cret", "line 4: not valid TOML")
	f(head+"token = 's3cret", "line 4: not valid TOML")
	f(head+"token = ['s3cret']", "line 4: token: must be a string")
	f(head+"token = 'a s3cret'", "line 4: the token must be")
	f(head+"token_sha256 = 's3cret'", "line 4: token_sha256")
	f(head+fmt.Sprintf("token_sha256 = '%x'", sha256.Sum256(nil)), "empty token")
	f(wallGrant+head, "line 5: a grant needs")
	f(wallGrant+wallGrant, `line 8: token: grant "wall" has the same`)
	f(wallGrant+"token = 's3cret'", "line 5: not valid TOML")
	f(wallGrant+"May = ['control']", "line 5: unknown key")
	f(wallGrant+"[grant.filter]", "line 5: filter")
	f(strings.Replace(wallGrant, "'observe'", "'observe', 's3cret'", 1), "line 3: may")
	for _, line := range []string{
		"fleet = ''", "fleet = 'As3cret'", "filter = ''", "filter = 's3cret'", "filter = {seq = 1}", "capture = 's3cret'",
		"expires = 2030-01-01", "expires = 0001-01-01T00:00:00Z", "max_connections = -1", "events_per_second = nan",
		"delay = '11s'", "delay = 0.5", "min_delay = -1", "min_delay = 'soon'",
	} {
		f(wallGrant+line+"\n"+head+"token = 'b'", "line 5: "+strings.Fields(line)[0])
	}
	for _, line := range []string{"fleet = 'A'", "may = []", "skew = '1h'", "claims = {fleet = 1}", "revoked_ids = [1]"} {
		f(jwksIssuer+line, "line 3: "+strings.Fields(line)[0])
	}
	f(jwksIssuer+jwksIssuer, "line 3: issuer")
	f("[[issuer]]\nkeys = '-----BEGIN s3cret'", "line 2: keys")
	f("[fleet.a]\n[fleet.B]", "line 2: fleet")
	f("[fleet]\ns3cret = 1", "line 2: a fleet's bounds")
	f("[fleet.a]\nbuffer_bytes = 's3cret'", "line 2: buffer_bytes")
	f("max_fleets = 1\n[fleet.a]", "line 1: 2 fleets")
}

// Covers R607.
func TestBufferBoundCountsEveryFleet(t *testing.T) {
	const bounds = "max_fleets = 5\nfleet_defaults.buffer_bytes = 10\nfleet.a.buffer_bytes = 100\n"
	for text, want := range map[string]int64{
		"#": 1000, wallGrant + "fleet = 'b'": 2000, bounds + jwksIssuer: 1130, bounds + jwksIssuer + "fleet = 'b'": 1110,
	} {
		if _, got := mustParseAccess(t, text).BufferBound(BufferLimits{BufferEvents: 1, BufferBytes: 1000}); got != want {
			t.Errorf("%q: %d bytes, want %d", text, got, want)
		}
	}
}

// Covers R607.
func TestOtherFleetsGetSmallBuffersByDefault(t *testing.T) {
	_, got := mustParseAccess(t, jwksIssuer).BufferBound(BufferLimits{BufferEvents: 1, BufferBytes: 1 << 30})
	if want := int64(1<<30 + 255*(16<<20)); got != want {
		t.Errorf("%d bytes, want %d", got, want)
	}
}

func TestReadableAccessFileWarnsOnlyWithClearTokens(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.toml")
	for text, want := range map[string]error{wallGrant: ErrTokenFileMode, jwksIssuer: nil} {
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chmod(path, 0o644)); err != nil {
			t.Fatal(err)
		}
		if err := AccessFileWarning(path); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
}

func FuzzParseAccess(f *testing.F) {
	f.Add([]byte(wallGrant + "[grant.filter]\nagent = 'a'\n[fleet.'a.b']\nbuffer = 1"))
	f.Add([]byte("a.b = 1\n\"\" = 2\n''.x = 1"))
	f.Add([]byte("a.b = 1\n\"\" = 2\n[[\"\\u0067\".h]]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if parseTOML(text).values["issuer"] != nil {
			t.Skip("an issuer can name any file")
		}
		access, err := ParseAccess("f", text)
		if err != nil {
			return
		}
		a := New()
		if _, err := a.Load(nil, access); err != nil || !a.Enabled() {
			t.Errorf("a valid file leaves the relay open: %v", err)
		}
	})
}
