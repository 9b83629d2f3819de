package config

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// wantRefused matches the refusals, one on a line, with a pattern. "" stands for none.
func wantRefused(t *testing.T, pairs, pattern string, sockets ...net.Listener) {
	t.Helper()
	_, err := FromEnv(env(strings.Fields(pairs)...), sockets...)
	wantReasons(t, pairs, err, pattern)
}

func wantReasons(t *testing.T, name string, err error, pattern string) {
	t.Helper()
	var lines []string
	for _, reason := range settings.Reasons(err) {
		lines = append(lines, reason.Error())
	}
	if got := strings.Join(lines, "\n"); !regexp.MustCompile("^"+pattern+"$").MatchString(got) || strings.Contains(got, "hidden") {
		t.Errorf("%s: got %q, want %q", name, got, pattern)
	}
}

func socketAt(addr string) net.Listener {
	return boundAt{addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))}
}

// Covers R4771.
func TestPublicRelayWithoutATokenNeedsConsent(t *testing.T) {
	const refused = "AEP_TOKEN: is empty or unset.*AEP_ALLOW_OPEN=1"
	for _, public := range []string{"AEP_HOST=0.0.0.0 AEP_TOKEN= ", "AEP_HOST=:: ", "AEP_HOST=relay.lan ", withFiles + "SLUICE_TLS_HOST=192.0.2.1 "} {
		wantRefused(t, public, refused)
		wantRefused(t, public+"AEPWS_ALLOW_OPEN=1 SYNC_ADMIN_TOKEN=0123456789abcdef", refused)
		for _, remedy := range []string{open, longToken, "AEP_TOKEN_FILE=/t", "SLUICE_ACCESS=/a", "SLUICE_SURFACES=sync", "SLUICE_SURFACES=firehose"} {
			wantRefused(t, public+remedy, "")
		}
	}
	wantRefused(t, "AEP_HOST=127.0.0.1", refused, socketAt("192.0.2.1:1"))
	wantRefused(t, "AEP_HOST=0.0.0.0", "", socketAt("127.0.0.1:1"))
	if !mustRead(t, open).Loopback() {
		t.Error("AEP_ALLOW_OPEN changes the default address")
	}
}

// Covers R1511.
func TestNamedAEPWSNeedsATokenInPublic(t *testing.T) {
	const named, refused = "AEP_HOST=0.0.0.0 SLUICE_SURFACES=aepws ", "AEPWS_TOKEN: aepws needs a token.*"
	wantRefused(t, named, refused)
	wantRefused(t, named+open, refused)
	wantRefused(t, "AEP_HOST=0.0.0.0 SLUICE_SURFACES=aep,aepws", "AEP_TOKEN: .*\n"+refused)
	for _, remedy := range []string{longToken, "SLUICE_ACCESS=/a", "AEPWS_TOKEN=0123456789abcdef", "AEPWS_ALLOW_OPEN=1"} {
		wantRefused(t, named+remedy, "")
	}
	wantRefused(t, "SLUICE_SURFACES=aepws", "")
}

// Naming every surface would open sync's registration (R1342).
func TestPrintedSettingsNameOnlyChosenSurfaces(t *testing.T) {
	for _, chosen := range []string{"", "aep,sync"} {
		if got := mustRead(t, "SLUICE_SURFACES="+chosen).Value(settings.EnvSurfaces); got != chosen {
			t.Errorf("%q is printed as %q", chosen, got)
		}
	}
}

// Covers R4772.
func TestShortTokenStaysOnThisMachine(t *testing.T) {
	const short, refused = "AEP_TOKEN=hidden-89abcdef ", "AEP_TOKEN: is shorter than 16 characters.*openssl rand.*"
	const plain, tls = "AEP_TOKEN: .*only on loopback.* AEP_HOST=localhost", "AEP_TOKEN: .*only on loopback.* SLUICE_TLS_HOST=localhost"
	f := func(pairs, addrs, reach string, sockets ...net.Listener) {
		t.Helper()
		c, err := FromEnv(env(strings.Fields(pairs)...), sockets...)
		if got := strings.Join(c.AllAddrs(), " "); err != nil || got != addrs {
			t.Errorf("%s: %s, %v; want %s", pairs, got, err, addrs)
		}
		wantReasons(t, pairs, c.CheckReach(), reach)
	}
	f("", "localhost:8787", "")
	f(longToken, ":8787", "")
	f(short, "localhost:8787", plain)
	f("AEP_TOKEN=ääääääää", "localhost:8787", plain)
	f(short+"SLUICE_ACCESS=/a", "localhost:8787", plain)
	f(short+withFiles, "localhost:8787 localhost:8443", tls)
	f(short+withFiles+"AEP_HOST=unix:/s", "unix:/s localhost:8443", tls)
	f(short+withFiles+"SLUICE_TLS_HOST=localhost", "localhost:8787 localhost:8443", "")
	f(short+"AEP_HOST=localhost", "localhost:8787", "")
	f(short+"AEP_HOST=127.0.0.1", "127.0.0.1:8787", "")
	f(short+"AEP_HOST=unix:/s", "unix:/s", "")
	f(short, "127.0.0.1:1", "", socketAt("127.0.0.1:1"))

	wantRefused(t, short+"AEP_HOST=0.0.0.0", refused)
	wantRefused(t, short+"AEP_HOST=0.0.0.0 "+open, refused)
	wantRefused(t, short+withFiles+"SLUICE_TLS_HOST=::", refused)
	wantRefused(t, withDomain+short, refused)
	wantRefused(t, short+"AEP_HOST=127.0.0.1", refused, socketAt("[::]:1"))
	wantRefused(t, short+withFiles, refused, NamedTLS{socketAt("[::]:1")})
}

// Covers R4772.
func TestPublicRelayRefusesAShortTokenOfAnySurface(t *testing.T) {
	for _, name := range []string{"AEPWS_TOKEN", "SYNC_ADMIN_TOKEN", "FIREHOSE_PUBLISH_TOKEN", "FIREHOSE_ADMIN_TOKEN"} {
		short := " " + name + "=hidden-89abcdef"
		refused := name + ": is shorter than 16 characters.*openssl rand.*"
		for _, public := range []string{longToken, "SLUICE_ACCESS=/a", "AEP_HOST=0.0.0.0 " + open, withDomain + longToken} {
			wantRefused(t, public+short, refused)
			wantRefused(t, public+short+"0", "")
		}
		wantRefused(t, longToken+" AEP_HOST=127.0.0.1"+short, refused, socketAt("[::]:1"))
		for _, local := range []string{"", longToken + " AEP_HOST=127.0.0.1", longToken + " AEP_HOST=unix:/s"} {
			wantRefused(t, local+short, "")
		}
	}
	wantRefused(t, "AEP_HOST=0.0.0.0 SYNC_ADMIN_TOKEN=hidden AEPWS_TOKEN=hidden", "AEP_TOKEN: .*\nAEPWS_TOKEN: .*\nSYNC_ADMIN_TOKEN: .*")
	wantRefused(t, longToken+" SLUICE_CLUSTER=nats://n SLUICE_CLUSTER_TOKEN=hidden", "") // NATS has chosen it
}

// Covers R4770 and R4772.
func TestGuessableTokensInFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	f := func(pairs, text, want string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		wantReasons(t, pairs+" "+text, mustRead(t, strings.Fields(pairs+"="+path)...).CheckAccess(), want)
	}
	grant := func(name, token string) string {
		return "[[grant]]\nname = '" + name + "'\nmay = ['observe']\n" + token + "\n"
	}
	const good = "$2b$12$k8Jq0x7ZpVf3Tn5L=="
	short := grant("a", "token = '"+good+"'") + grant("b", "token = 'hidden'")
	for _, public := range []string{"", "AEP_HOST=0.0.0.0 ", withFiles, withDomain + "AEP_HOST=127.0.0.1 "} {
		f(public+"AEP_TOKEN_FILE", good+"\n# a\n$k8Jq0x7ZpVf3Tn5L\n", "")
		f(public+"AEP_TOKEN_FILE", "hidden\n"+good+"\n\nx", "AEP_TOKEN_FILE: .*line 1, line 4: the token is shorter.*")
		f(public+"SLUICE_ACCESS", short, `SLUICE_ACCESS: .*: grant "b": the token is shorter.*`)
		f(public+"SLUICE_ACCESS", grant("a", "token_sha256 = '"+strings.Repeat("ab", 32)+"'"), "")
	}
	for _, local := range []string{"AEP_HOST=127.0.0.1 ", "AEP_HOST=unix:/s ", "AEP_TOKEN=t "} {
		f(local+"AEP_TOKEN_FILE", "hidden\n", "")
		f(local+"SLUICE_ACCESS", short, "")
		f(local+"AEP_TOKEN_FILE", good+"\n\"\"\r\n${hidden}\n'hidden'\n", ".*line 2, line 4: .*quotes.*line 3: .*variable.*")
		f(local+"SLUICE_ACCESS", grant("a", "token = '$NAME'")+grant("b", `token = '"hidden"'`), `.*grant "b": .*quotes.*grant "a": .*variable.*`)
	}
}

// Covers R11.
func TestEveryRefusalIsNamedOnce(t *testing.T) {
	wantRefused(t, "AEP_HOST=0.0.0.0 AEP_BUFFER=x SLUICE_DATA=~/hidden SLUICE_HISTORY=1GiB SLUICE_HISTORY_AGE=6",
		"AEP_BUFFER: .*\nSLUICE_DATA: .*\nSLUICE_HISTORY_AGE: .*\nAEP_TOKEN: .*")
	wantRefused(t, "AEP_HOST=0.0.0.0 AEP_TOKEN=''", "AEP_TOKEN: is wrapped in quotes.*")
	wantRefused(t, "SLUICE_HISTORY=x SLUICE_HISTORY_AGE=9d", "SLUICE_HISTORY: .*")
}
