package pebble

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
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const variable = "SLUICE_PEBBLE"

// Authority is one Pebble. Its resolver maps every name to 127.0.0.1.
type Authority struct {
	RelayPort string // where it validates; may be changed before Start
	Directory string // for SLUICE_ACME_DIRECTORY
	CAFile    string // for SLUICE_CA_FILE, to trust Directory
	RootPEM   []byte // of the certificates that it issues; set by Start
	Log       relaytest.LogBuffer

	t               *testing.T
	program, dir    string
	port, adminPort string
	ca              *testcert.CA
	cmd             *exec.Cmd
}

// New chooses the addresses of an authority that does not run yet.
func New(t *testing.T) *Authority {
	p := &Authority{t: t, program: os.Getenv(variable), dir: t.TempDir(), ca: testcert.NewCA()}
	if p.program == "" {
		t.Skipf("%s is not set: run make test-acme", variable)
	}
	p.port, p.adminPort, p.RelayPort = testrelay.FixedPort(t), testrelay.FixedPort(t), testrelay.FixedPort(t)
	p.Directory, p.CAFile = "https://127.0.0.1:"+p.port+"/dir", filepath.Join(p.dir, "ca.pem")
	fixture.NoError(t, os.WriteFile(p.CAFile, p.ca.PEM, 0o600))
	return p
}

// Start runs the authority, whose certificates last some seconds, and returns its root.
func (p *Authority) Start(seconds int) *x509.CertPool {
	cert, key := p.ca.Issue(time.Now().AddDate(0, 0, 1), "127.0.0.1").Write(p.dir)
	config := filepath.Join(p.dir, "pebble.json")
	fixture.NoError(p.t, os.WriteFile(config, fmt.Appendf(nil, `{"pebble": {
		"listenAddress": "127.0.0.1:%s", "managementListenAddress": "127.0.0.1:%s", "tlsPort": %s,
		"certificate": %q, "privateKey": %q, "keyAlgorithm": "ecdsa", "profiles": {"default": {"validityPeriod": %d}}
	}}`, p.port, p.adminPort, p.RelayPort, cert, key, seconds), 0o600))
	p.cmd = exec.Command(p.program, "-config", config, "-dnsserver", serveDNS(p.t))
	p.cmd.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}
	p.cmd.Stdout, p.cmd.Stderr = &p.Log, &p.Log
	fixture.NoError(p.t, p.cmd.Start())
	p.t.Cleanup(p.Stop)

	p.await(p.Directory)
	p.RootPEM = p.await("https://127.0.0.1:" + p.adminPort + "/roots/0")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(p.RootPEM)
	return roots
}

// Stop ends the authority. A second call does nothing.
func (p *Authority) Stop() { _, _ = p.cmd.Process.Kill(), p.cmd.Wait() }

// Orders returns how many orders the authority has got.
func (p *Authority) Orders() int { return strings.Count(p.Log.String(), "Added order") }

// await returns the body at url, once the authority answers.
func (p *Authority) await(url string) (body []byte) {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: p.ca.Pool()}, DisableKeepAlives: true}}
	poll.NoError(p.t, func() error {
		response, err := client.Get(url)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, p.Log.String())
		}
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
		return err
	})
	return body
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
