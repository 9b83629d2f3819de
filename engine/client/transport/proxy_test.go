package transport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

var errRefused = errors.New("refused")

// network is a network in memory, with the relay at relay.example and a proxy at proxy.example.
type network struct {
	ca *testcert.CA
	// direct is how long a direct connection takes. It is refused if that is negative.
	direct time.Duration
	// proxy serves a connection to the proxy.
	proxy func(net.Conn)

	mu     sync.Mutex
	dialed []string
}

// get requests an address with a proxy variable, and returns the body or the error.
func (n *network) get(t *testing.T, address, variable string) string {
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"} {
		t.Setenv(name, "")
		t.Setenv(strings.ToLower(name), "")
	}
	for assignment := range strings.SplitSeq(variable, ";") {
		name, value, _ := strings.Cut(assignment, "=")
		t.Setenv(name, value)
	}
	var outcome string
	synctest.Test(t, func(t *testing.T) {
		config := &tls.Config{RootCAs: n.ca.Pool(), Time: func() time.Time { return realNow }}
		base := UseProxy(&http.Transport{DialContext: n.dial, TLSClientConfig: config, TLSHandshakeTimeout: 10 * time.Second})
		defer time.Sleep(time.Hour) // whatever still waits then fails the test
		response, err := (&http.Client{Transport: base, Timeout: 30 * time.Second}).Get(address)
		if err != nil {
			outcome = err.Error()
			return
		}
		body, _ := io.ReadAll(response.Body)
		outcome = string(body)
	})
	return outcome
}

var realNow = time.Now().Add(time.Hour)

func (n *network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	n.mu.Lock()
	n.dialed = append(n.dialed, address)
	n.mu.Unlock()
	near, far := net.Pipe()
	if strings.HasPrefix(address, "proxy.example:") {
		go n.proxy(far)
		return near, nil
	}
	select {
	case <-time.After(n.direct):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if n.direct < 0 {
		return nil, errRefused
	}
	go n.relay(far, "direct")
	return near, nil
}

func (n *network) secure(conn net.Conn) net.Conn {
	pair := n.ca.Issue(realNow.Add(time.Hour), "relay.example", "proxy.example")
	return tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*pair.TLS()}})
}

// relay answers one request over TLS.
func (n *network) relay(conn net.Conn, body string) {
	conn = n.secure(conn)
	defer conn.Close()
	if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
		fmt.Fprint(conn, "HTTP/1.0 200 OK\r\n\r\n", body)
	}
}

// connect is a proxy whose relay answers with the user and the password that the proxy has got.
func (n *network) connect(conn net.Conn) {
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	request.Header.Set("Authorization", request.Header.Get("Proxy-Authorization"))
	user, password, _ := request.BasicAuth()
	fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
	n.relay(conn, user+" "+password)
}

// socks is like connect (RFC 1928 and 1929). A pipe hands it each message in one read.
func (n *network) socks(conn net.Conn) {
	exchange := func(reply string) []byte {
		message := make([]byte, 1024)
		size, _ := conn.Read(message)
		fmt.Fprint(conn, reply)
		return message[:size]
	}
	exchange("\x05\x02")
	login := exchange("\x01\x00")
	exchange("\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00")
	n.relay(conn, fmt.Sprintf("%s %s", login[2:2+login[1]], login[3+login[1]:]))
}

func stall(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) }

// Covers R4430, R4431.
func TestEachSchemeGetsAnUnescapedPassword(t *testing.T) {
	n := &network{ca: testcert.NewCA()}
	for scheme, proxy := range map[string]func(net.Conn){
		"http": n.connect, "https": func(c net.Conn) { n.connect(n.secure(c)) }, "socks5": n.socks, "socks5h": n.socks,
	} {
		n.proxy = proxy
		f := func(password string, direct time.Duration, want string) {
			t.Helper()
			n.direct = direct
			if got := n.get(t, "https://relay.example", "HTTPS_PROXY="+scheme+"://ada:"+password+"@proxy.example"); got != want {
				t.Errorf("%s with %s, direct after %v: %s", scheme, password, direct, got)
			}
		}
		f("p#w", 0, "ada p#w")
		f("100%", time.Second, "direct")
		f("100%", -1, "ada 100%")
		f("100%", time.Hour, "ada 100%")
	}
}

const ignoredProxy = "http://ada:secret%@proxy.example:3128"

// Covers R4431.
func TestABadProxyDoesNotReplaceASlowDirectConnection(t *testing.T) {
	impostor := &network{ca: testcert.NewCA()}
	// A pipe has no buffer for the alert that ends the impostor's handshake.
	impersonate := func(c net.Conn) {
		_ = c.SetDeadline(time.Now().Add(time.Second))
		impostor.connect(c)
		stall(c)
	}
	for _, proxy := range []func(net.Conn){stall, impersonate, func(c net.Conn) { _ = c.Close() }} {
		n := &network{ca: testcert.NewCA(), direct: 8 * time.Second, proxy: proxy}
		if got := n.get(t, "https://relay.example", "HTTPS_PROXY="+ignoredProxy); got != "direct" {
			t.Error(got)
		}
	}
}

// Covers R4431, R4433.
func TestAnIgnoredValueGetsOneWarningAndNoPlainHTTP(t *testing.T) {
	var logged bytes.Buffer
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	warned.Clear()
	f := func(address, variables, want string) {
		t.Helper()
		logged.Reset()
		n := &network{ca: testcert.NewCA(), direct: -1, proxy: stall}
		got := n.get(t, address, variables)
		if !strings.HasSuffix(got, errRefused.Error()) || len(n.dialed) != 1 {
			t.Errorf("%s with %s: %s, after dialling %q", address, variables, got, n.dialed)
		}
		if text := logged.String(); !strings.Contains(text, want) || (want == "") != (text == "") || strings.Contains(text, "secret") {
			t.Errorf("%s with %s: the log has %q", address, variables, text)
		}
	}
	f("https://localhost", "HTTPS_PROXY="+ignoredProxy, "")
	f("https://relay.example", "NO_PROXY=example;HTTPS_PROXY="+ignoredProxy, "")
	f("http://relay.example:443", "HTTPS_PROXY="+ignoredProxy, "")
	f("http://relay.example", "http_proxy="+ignoredProxy, "http_proxy is not a valid URL")
	f("http://relay.example", "http_proxy="+ignoredProxy, "")
	f("https://relay.example", "HTTPS_PROXY="+ignoredProxy+"x", "HTTPS_PROXY is not a valid URL, so its proxy is not used")
}

// Covers R4433.
func TestAnErrorDoesNotRepeatWhatAProxySays(t *testing.T) {
	n := &network{ca: testcert.NewCA(), direct: -1, proxy: func(c net.Conn) {
		_, _ = http.ReadRequest(bufio.NewReader(c))
		fmt.Fprint(c, "HTTP/1.1 407 ada:secret is wrong\r\n\r\n")
	}}
	for value, want := range map[string]string{
		"http://ada:secret#@proxy.example": "the proxy answers 407 Proxy Authentication Required",
		ignoredProxy:                       "refused; through the proxy at proxy.example:3128: the proxy answers 407",
	} {
		if got := n.get(t, "https://relay.example", "HTTPS_PROXY="+value); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %s", value, got)
		}
	}
}

// The proxy's goroutine ends only if its connection is closed. Covers R4434.
func TestAStalledProxyIsLeft(t *testing.T) {
	for _, scheme := range []string{"http", "https", "socks5"} {
		for _, password := range []string{"secret", "secret%"} {
			n := &network{ca: testcert.NewCA(), direct: -1, proxy: stall}
			n.get(t, "https://relay.example", "HTTPS_PROXY="+scheme+"://ada:"+password+"@proxy.example")
			if !strings.Contains(fmt.Sprint(n.dialed), "proxy.example") {
				t.Errorf("%s with %s has dialled only %q", scheme, password, n.dialed)
			}
		}
	}
}
