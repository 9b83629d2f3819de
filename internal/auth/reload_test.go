package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

var (
	issuerKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	base64URL = base64.RawURLEncoding.EncodeToString
	issuerSet = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"` + base64URL(issuerKey[ed25519.SeedSize:]) + `"}]}`
)

func signClaims(members string) string {
	return signPayload(`{"iat":1700000000,"exp":9000000000,` + members + `}`)
}

func signPayload(payload string) string {
	text := base64URL([]byte(`{"alg":"EdDSA"}`)) + "." + base64URL([]byte(payload))
	return text + "." + base64URL(ed25519.Sign(issuerKey, []byte(text)))
}

// reloader is an Auth whose access files find issuerKey in "keys" and "copy", but not in "none".
type reloader struct {
	*Auth
	t   testing.TB
	dir string
}

func newReloader(t testing.TB) reloader {
	r := reloader{New(), t, t.TempDir()}
	for name, text := range map[string]string{"keys": issuerSet, "copy": issuerSet, "none": `{"keys":[]}`} {
		r.check(os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
	}
	return r
}

func (r reloader) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// load takes a file whose lines are separated by semicolons.
func (r reloader) load(text string) {
	r.t.Helper()
	access, err := ParseAccess(filepath.Join(r.dir, "access.toml"), []byte(strings.ReplaceAll(text, ";", "\n")))
	r.check(err)
	_, err = r.Load(nil, access)
	r.check(err)
}

func (r reloader) grant(token string) (*Grant, error) {
	if strings.Contains(token, ".") {
		return r.verifySigned(token)
	}
	return r.Authenticate(nil, token, time.Now())
}

// stored returns a reference to g as it comes back from a file.
func (r reloader) stored(g *Grant) (back Reference) {
	ref, err := r.ReferenceTo(g)
	r.check(err)
	text, err := json.Marshal(ref)
	r.check(err)
	r.check(json.Unmarshal(text, &back))
	return back
}

const (
	peopleTable  = "[[issuer]];keys='keys';"
	personClaims = `"iss":"sluice","aud":["sluice","second"],"sub":"ann","jti":"j","fleet":"blue","scope":"sluice:observe sluice:control x/observe x/control y/observe",` +
		`"name":"ann","org":"blue","other":"green","level":"none","number":2,"time":"1s","only":{"agent":"a"}`
)

// variedFiles returns access files that together vary every key.
func variedFiles() (files []string) {
	add := func(start string, ends ...string) {
		for _, end := range ends {
			files = append(files, start+end)
		}
	}
	add("[[issuer]];", "keys='copy'", "keys='none'")
	add(peopleTable, "", "issuer='other'", "audience='second'", "audience='third'", "skew='1s'", "skew='1m'", "fleet='blue'", "fleet='green'",
		"may=['control','observe','publish']", "may=['observe']", "may=['publish']", "scope_prefix='x/'", "scope_prefix='y/'",
		"fleets={blue='blue'}", "fleets={blue='blue',new='new'}", "fleets={blue='green'}", "fleets={new='blue'}",
		"revoked_ids=['j']", "revoked_ids=['k']", "revoked_before=2020-01-01T00:00:00Z", "revoked_before=2025-01-01T00:00:00Z",
		"subject.ann.revoked_before=2025-01-01T00:00:00Z", "subject.bob.revoked_before=2025-01-01T00:00:00Z",
		"subjects=['ann'];fleet='blue';may=['observe','control']")
	add(peopleTable+"claims.", "sub='name'", "sub='other'", "fleet='org'", "fleet='other'", "scope='other'", "aud='org';audience='blue'", "filter='absent'",
		"filter='only'", "filter='number'", "capture='level'", "max_connections='number'", "events_per_second='number'", "delay='time'", "min_delay='time'")
	add(clusterTable, "namespaces=['blue']", "namespaces=['green','blue']", "namespaces=['green']")
	add(clusterTable+"namespaces=['b*'];", "", "except_namespaces=['blue']", "except_namespaces=['black']", peopleTable+"fleet='blue'",
		clusterTable+"fleet='green';subjects=['system:serviceaccount:blue:agent']")
	add(clusterTable+"fleet='blue';subjects=", "['system:serviceaccount:blue:*']", "['x','system:*']", "['x']", "['x'];"+clusterTable+"namespaces=['blue']")
	const grant = "[[grant]];name='wall';token='listed';may=['observe'];"
	add(grant, "", "fleet='default'", "fleet='*'", "fleet='blue'", "filter={agent='a'}", "capture='none'", "expires=2200-01-01T00:00:00Z",
		"max_connections=1", "events_per_second=1", "delay='1s'", "min_delay='1s'", "answers_for=['a']")
	add("[[grant]];", "name='door';token='listed';may=['observe']", "name='wall';token='listed';may=['control']",
		"name='wall';may=['observe'];token_sha256='"+strings.Repeat("0", 64)+"'")
	const everybody = grant + "fleet='blue';" + peopleTable + clusterTable + "namespaces=['b*'];"
	const bounds = "buffer=1;max_sessions=1;buffer_bytes=1;bytes_per_second=1;events_per_second=1;max_connections=1;owners=true"
	add("max_fleets=9;"+everybody, "", "[fleet_defaults];"+bounds, "[fleet.blue];"+bounds,
		"[fleet.blue];erased=2020-01-01T00:00:00Z", "[fleet.blue];erased=2025-01-01T00:00:00Z", "[fleet.green];erased=2025-01-01T00:00:00Z",
		"[fleet.blue];revoked_before=2020-01-01T00:00:00Z", "[fleet.blue];revoked_before=2025-01-01T00:00:00Z",
		"[fleet.blue];subject.ann.revoked_before=2025-01-01T00:00:00Z", "[fleet.green];subject.ann.revoked_before=2025-01-01T00:00:00Z")
	return files
}

// Covers R605, R614, R903, R3520 and R3522. A new request with the same token is the model.
func TestReloadEndsExactlyTheTokensWhoseGrantChanges(t *testing.T) {
	files := variedFiles()
	for _, token := range []string{"listed", signClaims(personClaims), podToken("blue")} {
		r := newReloader(t)
		grants := make([]*Grant, len(files))
		parsed := make([]*Access, len(files))
		for n, text := range files {
			r.load(text)
			parsed[n] = r.access()
			grants[n], _ = r.grant(token)
		}
		for from, g := range grants {
			for to, next := range grants {
				if g == nil {
					break
				}
				_, err := r.Load(nil, parsed[from])
				r.check(err)
				if g.token == nil {
					g, _ = r.grant(token) // a listed grant that has ended stays so
				}
				r.check(r.Ended(g, time.Now()))
				device := r.stored(g)
				_, err = r.Load(nil, parsed[to])
				r.check(err)
				want := keepsGrant(g, next)
				if err := r.Ended(g, time.Now()); (err == nil) != want {
					t.Errorf("%s, from %s to %s: %v", g.Name, files[from], files[to], err)
				}
				mayEnd := !want || strings.Contains(files[from]+files[to], "claims.")
				if _, err := r.Resolve(device, time.Now()); g.token != nil && (err == nil && !want || err != nil && !mayEnd) {
					t.Errorf("device of %s, from %s to %s: %v", g.Name, files[from], files[to], err)
				}
			}
		}
	}
}

func keepsGrant(g, next *Grant) bool {
	if next == nil {
		return false
	}
	same := *next
	if g.token != nil && next.Expires.After(g.Expires) {
		same.Expires = g.Expires
	}
	return g.equal(&same) && g.Workload == next.Workload
}

func TestVariedFilesUseEveryKey(t *testing.T) {
	files := strings.Join(variedFiles(), ";")
	for _, table := range []string{"", "[fleet_defaults]", "[fleet.blue]", "[[grant]]", "[[issuer]]"} {
		_, err := ParseAccess("f", []byte(table+"\nunknown = 1"))
		_, keys, found := strings.Cut(fmt.Sprint(err), "valid here: ")
		for key := range strings.SplitSeq(keys, ", ") {
			if !found || !strings.Contains(files, key) {
				t.Errorf("no reload varies %q of %s", key, table)
			}
		}
	}
}

// Covers R605.
func TestReorderedListsAreTheSameGrant(t *testing.T) {
	r := newReloader(t)
	r.load("[[grant]];name='n';token='listed';may=['observe','control'];answers_for=['a','b'];filter={agent=['a','b']}")
	g, err := r.grant("listed")
	r.check(err)
	r.load("[[grant]];name='n';token='listed';may=['control','observe'];answers_for=['b','a'];filter={agent=['b','a']}")
	r.check(r.Ended(g, time.Now()))
}

// Covers R3522.
func TestOlderRecordLastsWhileItsTableIsUnchanged(t *testing.T) {
	r := newReloader(t)
	r.load(peopleTable)
	g, err := r.grant(signClaims(personClaims))
	r.check(err)
	device := r.stored(g)
	device.Signed.Said = nil
	for line, want := range map[string]bool{"": true, "revoked_ids=['k']": true, "revoked_ids=['j']": false, "fleet='green'": false} {
		r.load(peopleTable + line)
		if _, err := r.Resolve(device, time.Now()); (err == nil) != want {
			t.Errorf("with %q: %v", line, err)
		}
	}
}

// Covers R3521.
func TestFirstFetchFromANewAddressDecides(t *testing.T) {
	for body, want := range map[string]bool{issuerSet: true, `{"keys":[]}`: false, "broken": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(body)) }))
		t.Cleanup(server.Close)
		r := newReloader(t)
		r.load(peopleTable)
		g, err := r.grant(signClaims(personClaims))
		r.check(err)
		r.load("[[issuer]];keys='" + server.URL + "'")
		r.check(r.Ended(g, time.Now()))
		start := time.Now()
		if !poll.Within(time.Minute, func() bool { return len(r.issuers().Poll(start)) > 0 }) {
			t.Fatalf("the fetch of %s was not reported", body)
		}
		if err := r.Ended(g, time.Now()); (err == nil) != want {
			t.Errorf("after fetching %s: %v", body, err)
		}
	}
}

// BenchmarkEndedAfterAReload is what a reload costs a loop for each signed token.
func BenchmarkEndedAfterAReload(b *testing.B) {
	r := newReloader(b)
	var text strings.Builder
	text.WriteString("max_fleets=2000;" + peopleTable + "fleets.blue='blue';")
	for n := range 1000 {
		fmt.Fprintf(&text, "fleets.id%d='f%[1]d';", n)
	}
	r.load(text.String())
	before := r.issuers()
	g, err := r.grant(signClaims(personClaims))
	r.check(err)
	r.load(text.String() + "fleets.new='new'")
	after := r.issuers()
	b.ReportAllocs()
	for b.Loop() {
		if after.Ended(g.token) {
			b.Fatal("the token has ended")
		}
		before, after = after, before
	}
}
