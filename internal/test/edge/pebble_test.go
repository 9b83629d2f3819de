package edge

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/fixture"
	"github.com/sluice-relay/sluice/internal/test/poll"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

const pebbleVariable = "SLUICE_PEBBLE"

// pebble is an ACME authority on loopback. Its resolver maps every name to
// 127.0.0.1, where it validates on relayPort.
type pebble struct {
	t                          *testing.T
	program, dir               string
	port, adminPort, relayPort string
	log                        relaytest.LogBuffer
	stop                       func()
}

// newPebble chooses the addresses of an authority that does not run yet.
func newPebble(t *testing.T) *pebble {
	p := &pebble{t: t, program: os.Getenv(pebbleVariable), dir: t.TempDir()}
	if p.program == "" {
		t.Skipf("%s is not set: run make test-acme", pebbleVariable)
	}
	p.port, p.adminPort, p.relayPort = testrelay.FixedPort(t), testrelay.FixedPort(t), testrelay.FixedPort(t)
	fixture.NoError(t, os.WriteFile(filepath.Join(p.dir, "ca.pem"), authority.PEM, 0o600))
	return p
}

// settings are those of a relay that uses the authority.
func (p *pebble) settings(names, data string, more ...string) map[string]string {
	return environment(append([]string{
		"SLUICE_DOMAIN=" + names, "SLUICE_ACME_DIRECTORY=https://127.0.0.1:" + p.port + "/dir",
		"SLUICE_CA_FILE=" + filepath.Join(p.dir, "ca.pem"), "SLUICE_TLS_PORT=" + p.relayPort,
		"SLUICE_DATA=" + data, "AEP_TOKEN=" + fixture.Token,
	}, more...)...)
}

// start runs the authority, whose certificates last some seconds, and returns its root.
func (p *pebble) start(seconds int) *x509.CertPool {
	cert, key := issue(1).Write(p.dir)
	config := filepath.Join(p.dir, "pebble.json")
	fixture.NoError(p.t, os.WriteFile(config, fmt.Appendf(nil, `{"pebble": {
		"listenAddress": "127.0.0.1:%s", "managementListenAddress": "127.0.0.1:%s", "tlsPort": %s,
		"certificate": %q, "privateKey": %q, "keyAlgorithm": "ecdsa", "profiles": {"default": {"validityPeriod": %d}}
	}}`, p.port, p.adminPort, p.relayPort, cert, key, seconds), 0o600))
	cmd := exec.Command(p.program, "-config", config, "-dnsserver", serveDNS(p.t))
	cmd.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	fixture.NoError(p.t, cmd.Start())
	p.stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // a second call fails harmlessly
	p.t.Cleanup(p.stop)

	client := http.Client{Transport: &http.Transport{TLSClientConfig: trusting(), DisableKeepAlives: true}}
	roots := x509.NewCertPool()
	for _, url := range []string{p.port + "/dir", p.adminPort + "/roots/0"} {
		poll.NoError(p.t, func() error {
			response, err := client.Get("https://127.0.0.1:" + url)
			if err != nil {
				return fmt.Errorf("%w\n%s", err, p.log.String())
			}
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			roots.AppendCertsFromPEM(text)
			return err
		})
	}
	return roots
}

// orders returns how many orders the authority has got.
func (p *pebble) orders() int { return strings.Count(p.log.String(), "Added order") }

// expecting verifies that the relay has the authority's certificate for name.
func expecting(roots *x509.CertPool, name string) *tls.Config {
	return &tls.Config{RootCAs: roots, ServerName: name}
}

// serveDNS answers each query for an IPv4 address with 127.0.0.1, and others with
// nothing, over TCP (RFC 1035, section 4). It returns its address.
func serveDNS(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			var size uint16
			_ = binary.Read(c, binary.BigEndian, &size) // an error leaves the query empty
			query := make([]byte, size)
			if _, err := io.ReadFull(c, query); err == nil && size > 0 {
				answer := answerDNS(query)
				_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
			}
			_ = c.Close()
		}
	}()
	return ln.Addr().String()
}

func answerDNS(query []byte) []byte {
	const headerBytes, typeA = 12, 1
	end := headerBytes
	for query[end] != 0 { // the labels of the name
		end += 1 + int(query[end])
	}
	answer := query[:end+5] // with type and class
	copy(answer[2:], "\x81\x80\x00\x01\x00\x00\x00\x00\x00\x00")
	if binary.BigEndian.Uint16(answer[end+1:]) == typeA {
		answer[7] = 1
		answer = append(answer, "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x00\x00\x04\x7f\x00\x00\x01"...)
	}
	return answer
}
