package team

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

var (
	ca  = testcert.NewCA()
	own = Certificate{"/etc/tls/cert.pem", "/etc/tls/key.pem"}
)

// certified returns a machine whose relay can read own, also after a renewal.
func certified(t *testing.T) Machine {
	t.Helper()
	p := ca.Issue(time.Now().AddDate(0, 0, 1), "*.sluice.test", "::1")
	m := installed(t, ownFile, "", own.File, string(p.CertPEM), own.KeyFile, string(p.KeyPEM))
	for name, mode := range map[string]fs.FileMode{"/etc": 0o755, "/etc/tls": 0o750 | fs.ModeSetgid, own.File: 0o644, own.KeyFile: 0o640} {
		fixture.NoError(t, os.Chown(m.path(name), -1, testGroup()))
		fixture.NoError(t, os.Chmod(m.path(name), mode))
	}
	return m
}

// Covers R1520.
func TestInitWithACertificate(t *testing.T) {
	for host, url := range map[string]string{"Relay.sluice.test.": "https://relay.sluice.test", "::1": "https://[::1]"} {
		m := certified(t)
		hosts, err := ParseHosts(host)
		fixture.NoError(t, err)
		s, err := m.InitWithCertificate(hosts, own, Options{})
		if err != nil || len(s.Wrote) != 3 || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "--ca-file") {
			t.Fatalf("got %+v, %v", s, err)
		}
		got := parseVariables(contents(t, m)[teamFile])
		if got["SLUICE_TLS_CERT"] != own.File || got["SLUICE_TLS_KEY"] != own.KeyFile || got["SLUICE_TLS_PORT"] != "443" || got["SLUICE_DOMAIN"] != "" {
			t.Errorf("got %v", got)
		}
		if i, err := invite(m, "alice", "blue"); err != nil || i.URL != url {
			t.Errorf("an invitation to %q, %v", i.URL, err)
		}
		if s, err := m.InitWithCertificate(hosts, own, Options{}); err != nil || len(s.Kept) != 3 {
			t.Errorf("a second time: %+v, %v", s, err)
		}
		_, withACME := m.Init(domains, Options{})
		_, renamed := m.InitWithCertificate([]string{"other.sluice.test"}, own, Options{})
		if strings.Count(fmt.Sprint(withACME, renamed), "overwrites nothing") != 2 {
			t.Errorf("with ACME: %v; with another name: %v", withACME, renamed)
		}
	}
}

// R1521, R1522
func TestInitChecksTheCertificate(t *testing.T) {
	f := func(fails bool, want string, change func(Machine) error) {
		t.Helper()
		m := certified(t)
		fixture.NoError(t, change(m))
		before := contents(t, m)
		s, err := m.InitWithCertificate(domains, own, Options{})
		if (err != nil) != fails || !strings.Contains(fmt.Sprint(err, s.Warnings), want) || maps.Equal(contents(t, m), before) != fails {
			t.Errorf("got %v and %q, want %q", err, s.Warnings, want)
		}
	}
	write := func(p testcert.Pair) func(Machine) error {
		return func(m Machine) error {
			p.Write(m.path("/etc/tls"))
			return nil
		}
	}
	chmod := func(name string, mode fs.FileMode) func(Machine) error {
		return func(m Machine) error { return os.Chmod(m.path(name), mode) }
	}
	linkKey := func(to string) func(Machine) error {
		return func(m Machine) error {
			fixture.NoError(t, os.Rename(m.path(own.KeyFile), m.path("/etc/key1.pem")))
			return os.Symlink(to, m.path(own.KeyFile))
		}
	}
	tomorrow := time.Now().AddDate(0, 0, 1)
	f(true, "not relay.sluice.test", write(ca.Issue(tomorrow, "other.test")))
	f(true, "expired at", write(ca.Issue(time.Now().AddDate(0, 0, -1), domains[0])))
	f(true, "does not match", write(testcert.Pair{CertPEM: ca.Issue(tomorrow, domains[0]).CertPEM, KeyPEM: ca.Issue(tomorrow, "x").KeyPEM}))
	f(true, `may not read "/etc/tls/key.pem"`, chmod(own.KeyFile, 0o600))
	f(true, `may not enter "/etc/tls"`, chmod("/etc/tls", 0o700))
	f(true, "ProtectHome", linkKey("../../root/key.pem"))
	f(true, "PrivateTmp", linkKey("/tmp/key.pem"))
	f(true, "no such file", linkKey("gone.pem"))
	f(true, "too many levels", linkKey("key.pem"))
	f(true, "not a regular file", linkKey("/etc"))
	f(false, `a renewal that replaces "/etc/key1.pem"`, linkKey("/etc/key1.pem"))
	f(false, `a renewal that replaces "/etc/tls/key.pem"`, chmod("/etc/tls", 0o750))

	groups := func(members string) func(Machine) error {
		return func(m Machine) error {
			return os.WriteFile(m.path("/etc/group"), fmt.Appendf(nil, "ssl-cert:x:%d:%s\nsluice:x:%d:\n", testGroup(), members, testGroup()+1), 0o600)
		}
	}
	f(true, "may not enter", groups("www"))
	m := certified(t)
	fixture.NoError(t, groups("www,sluice")(m))
	if _, doubts, err := m.reach(own.KeyFile); err != nil || doubts != nil {
		t.Errorf("through a further group: %q, %v", doubts, err)
	}
}

// Covers R1522.
func TestAnACLIsNoReasonToFail(t *testing.T) {
	m := certified(t)
	fixture.NoError(t, os.WriteFile(m.path("/etc/group"), fmt.Appendf(nil, "sluice:x:%d:\n", testGroup()+1), 0o600))
	fixture.NoError(t, os.Chmod(m.path("/etc/tls"), 0o755))
	// user::rw-, user:0:r--, group::---, mask::r--, other::---
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x00\x00\x00\x00" +
		"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"
	if err := syscall.Setxattr(m.path(own.KeyFile), "system.posix_acl_access", []byte(acl), 0); err != nil {
		t.Skipf("no ACLs on this file system: %v", err)
	}
	if _, doubts, err := m.reach(own.KeyFile); err != nil || len(doubts) != 1 || !strings.Contains(doubts[0], "ACL") {
		t.Errorf("got %q, %v", doubts, err)
	}
}

// Covers R1521.
func TestHiddenDirectoriesAreThoseOfTheUnit(t *testing.T) {
	unit, err := os.ReadFile("../../../docs/deploy/sluice.service")
	fixture.NoError(t, err)
	for dir, setting := range hiddenDirs {
		if !strings.Contains(string(unit), "\n"+setting+"=yes\n") {
			t.Errorf("the unit does not hide %s with %s", dir, setting)
		}
	}
}
