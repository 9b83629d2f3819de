package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const (
	withFiles  = "SLUICE_TLS_CERT=/c SLUICE_TLS_KEY=/k "
	withDomain = longToken + " SLUICE_ACME_DIRECTORY=https://127.0.0.1/dir SLUICE_DOMAIN=relay.test "
)

// Covers R960.
func TestBindDefaults(t *testing.T) {
	f := func(pairs, addrs string) {
		t.Helper()
		c := mustRead(t, strings.Fields(pairs)...)
		if got := strings.Join(c.AllAddrs(), " "); got != addrs {
			t.Errorf("%s: %s, want %s", pairs, got, addrs)
		}
		if again := mustRead(t, strings.Split(strings.NewReplacer("=(unset)", "=", "AEP_TOKEN=(set)", longToken).Replace(c.String()), "\n")...); again.String() != c.String() {
			t.Errorf("%s: the printed settings read back as %v", pairs, again)
		}
	}
	f(withFiles, "localhost:8787 localhost:8443")
	f(withFiles+longToken, "localhost:8787 :8443")
	f(withFiles+"AEP_HOST=192.0.2.1 "+open, "192.0.2.1:8787 192.0.2.1:8443")
	f(withFiles+"AEP_HOST=unix:/s "+longToken, "unix:/s :8443")
	f(withFiles+"SLUICE_TLS_HOST=:: SLUICE_TLS_PORT=0 "+open, "localhost:8787 [::]:0")
	f(withFiles+"SLUICE_TLS_HOST=192.0.2.1 SLUICE_TLS_PORT=8787 "+open, "localhost:8787 192.0.2.1:8787")
	f(withFiles+"SLUICE_TLS_PORT=tcp://10.0.0.1:443", "localhost:8787 localhost:8443")
	f(withDomain, "localhost:8787 :443")
	f(withFiles+"SLUICE_PROXY_PROTOCOL=TLS,plain SLUICE_TRUSTED_PROXIES=::1", "localhost:8787 localhost:8443")
}

// Covers R960, R964 and R968.
func TestWrongTLSSettingsAreRefused(t *testing.T) {
	f := func(pairs, name, text string) {
		t.Helper()
		_, err := FromEnv(env(strings.Fields(pairs)...))
		if wrong, ok := errors.AsType[*settings.VariableError](err); !ok || wrong.Env != name || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %v, want %s and %q", pairs, err, name, text)
		}
	}
	f("SLUICE_TLS_CERT=/c", EnvTLSCert, "needs SLUICE_TLS_KEY")
	f("SLUICE_TLS_KEY=/k", EnvTLSKey, "needs SLUICE_TLS_CERT")
	f("SLUICE_TLS_PORT=443", EnvTLSPort, "has no effect")
	f("SLUICE_TLS_HOST=::", EnvTLSHost, "has no effect")
	f(withFiles+"SLUICE_TLS_PORT=8787", EnvTLSPort, "plain listener")
	f(withFiles+"SLUICE_TLS_HOST=a:1", EnvTLSHost, "belongs in SLUICE_TLS_PORT")

	f(withDomain+withFiles, EnvDomain, "cannot be combined")
	f(withDomain+"AEP_TOKEN=", EnvDomain, "needs a token")
	f(withDomain+"SLUICE_CLUSTER=nats://a", EnvDomain, "cluster")
	f(withDomain+"SLUICE_DOMAIN=*.relay.test", EnvDomain, "wildcard")
	for _, name := range []string{"localhost", "192.0.2.1", "[::1]", "https://a.test", "a.test:443", "a.test,", "a_b.test", "a.test..", "ä.test"} {
		f(withDomain+"SLUICE_DOMAIN="+name, EnvDomain, "not a full host name")
	}
	many := "SLUICE_DOMAIN=a.test"
	for i := range maxDomains {
		many += fmt.Sprintf(",a%d.test", i)
	}
	f(withDomain+many, EnvDomain, "more than 100")
	f(withDomain+"SLUICE_ACME_DIRECTORY=http://127.0.0.1/dir", EnvDirectory, "https")
	f(withDomain+"SLUICE_DOMAIN=", EnvDirectory, "has no effect")

	f("SLUICE_PROXY_PROTOCOL=on", EnvProxyProtocol, "plain, tls")
	f("SLUICE_PROXY_PROTOCOL=plain", EnvProxyProtocol, "needs SLUICE_TRUSTED_PROXIES")
	f("SLUICE_PROXY_PROTOCOL=tls SLUICE_TRUSTED_PROXIES=::1", EnvProxyProtocol, "has no effect")
	f(withFiles+"AEP_HOST=unix:/s SLUICE_PROXY_PROTOCOL=tls SLUICE_TRUSTED_PROXIES=unix", EnvProxyProtocol, "localhost:8443")
}

// Covers R964.
func TestDomainNames(t *testing.T) {
	c := mustRead(t, append(strings.Fields(withDomain), "SLUICE_DOMAIN=B.test., a.test,b.test", "AEP_HOST=127.0.0.1")...)
	if got := strings.Join(c.TLS.Domains, " "); got != "b.test a.test" || !strings.Contains(fmt.Sprint(c.Warnings), "cannot reach it") {
		t.Errorf("names %q, warnings %q", got, c.Warnings)
	}
}

// A longer token alone makes the listener public, so advice on its host would mislead.
func TestShortTokenWithADomainGetsNoAdviceOnTheHost(t *testing.T) {
	for host, want := range map[string]bool{"": false, "127.0.0.1": true} {
		c, err := FromEnv(env(append(strings.Fields(withDomain), "AEP_TOKEN=secret", "AEP_HOST="+host)...))
		if err == nil || strings.Contains(fmt.Sprint(c.Warnings), EnvTLSHost) != want {
			t.Errorf("host %q: %v, warnings %q", host, err, c.Warnings)
		}
	}
}

// Covers R961.
func TestOnlySocketsNamedTLSCarryIt(t *testing.T) {
	tcp := func(addr string) net.Listener {
		return boundAt{addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))}
	}
	plain, named := tcp("127.0.0.1:1"), NamedTLS{tcp("192.0.2.1:2")}
	f := func(pairs, want string, sockets ...net.Listener) {
		t.Helper()
		c, err := FromEnv(env(strings.Fields(pairs+open)...), sockets...)
		if got := fmt.Sprint(c.ListenAddrs(), c.TLSAddrs(), c.Public()); err != nil || got != want || len(c.Warnings) > 0 {
			t.Errorf("%s: %s, %v, warnings %q; want %s", pairs, got, err, c.Warnings, want)
		}
	}
	f(withFiles, "[127.0.0.1:1] [192.0.2.1:2] true", named, plain)
	f(withFiles, "[localhost:8787] [192.0.2.1:2] true", named)
	f(withFiles, "[127.0.0.1:1] [localhost:8443] false", plain)
	f("", "[127.0.0.1:1] [] false", plain)
	wantRefused(t, longToken, "SLUICE_TLS_CERT: .*192.0.2.1:2 is named tls.*SLUICE_DOMAIN.*", named, plain)
	wantRefused(t, longToken, "SLUICE_TLS_CERT: .*", NamedTLS{plain})
}
