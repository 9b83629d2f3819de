package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// nobody is the user that stands in for the service's.
const nobody = 65534

const operatorToken = "operator-0123456789abcdef"

const validGrant = "[[grant]]\nname = \"bob\"\nmay = [\"observe\"]\ntoken = \"bob-token-0123456789abcdef\"\n"

// packaged is a machine with the package's settings, in a temporary directory.
type packaged struct {
	*testing.T
	root string
}

func newPackaged(t *testing.T, user int) packaged {
	m := packaged{t, t.TempDir()}
	m.must(os.Chmod(filepath.Dir(m.root), 0o755))
	m.must(os.Chmod(m.root, 0o755))
	service.Root = m.root
	t.Cleanup(func() { service.Root = "/" })
	m.write("etc/systemd/system/sluice.service.d/test.conf", "[Service]\nPrivateTmp=no\nProtectHome=no\nProtectSystem=no\nGroup=\nUser="+strconv.Itoa(user))
	m.write("tokens", operatorToken+"\n")
	m.write("access.toml", validGrant)
	m.write("etc/sluice/team.env", "SLUICE_HISTORY=1MiB\nSLUICE_SURFACES=aep\nSLUICE_ADMIN=off\nSLUICE_DATA="+m.path("data")+
		"\nAEP_TOKEN_FILE="+m.path("tokens")+"\nSLUICE_ACCESS="+m.path("access.toml"))
	return m
}

func (m packaged) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m packaged) path(name string) string { return filepath.Join(m.root, name) }

func (m packaged) write(name, text string) {
	m.Helper()
	m.must(os.MkdirAll(filepath.Dir(m.path(name)), 0o755))
	m.must(os.WriteFile(m.path(name), []byte(text), 0o644))
}

// expect runs a command, in whose line @ stands for the root, and looks for texts
// in its output.
func (m packaged) expect(line string, code int, texts ...string) {
	m.Helper()
	o := run(m.T, []string{"AEP_BUFFER=7"}, strings.Fields(strings.ReplaceAll(line, "@", m.root))...)
	for _, text := range append(texts, "") {
		if o.Code != code || o.served != nil || !strings.Contains(o.Stdout+o.Stderr, text) {
			m.Errorf("%s: exit %d, want %d and %q:\n%s%s", line, o.Code, code, text, o.Stdout, o.Stderr)
			return
		}
	}
}

func needRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can act for another user")
	}
}

// Covers R1510 and R1511.
func TestServeChecksTheServicesSettings(t *testing.T) {
	m := newPackaged(t, os.Geteuid())
	const check, own = "serve --service --check", "etc/sluice/sluice.env"
	m.expect(check, cmdline.ExitOK, "are valid")
	m.expect("serve --service --print-config --port 9", cmdline.ExitOK, "SLUICE_HISTORY=1048576\n", "AEP_BUFFER=10000\n", "AEP_PORT=9\n")
	m.expect("serve --print-config", cmdline.ExitOK, "AEP_BUFFER=7\n", "add --service")
	m.expect("serve --check --history 1MiB --data @/tokens/data", cmdline.ExitUsage, "SLUICE_DATA", "not a directory")
	for text, want := range map[string]string{
		"SLUICE_HISTORY=2G":     `SLUICE_HISTORY: "2G"`,
		"AEP_TOKEN_FILE=/none":  "AEP_TOKEN_FILE",
		"SLUICE_CA_FILE=/none":  "SLUICE_CA_FILE",
		"SLUICE_DATA=/dev/null": "not a directory",

		"SLUICE_TLS_CERT=/none\nSLUICE_TLS_KEY=/none":      "SLUICE_TLS_CERT",
		"SLUICE_CLUSTER=nats://a\nSLUICE_CLUSTER_CA=/none": "SLUICE_CLUSTER_CA",
	} {
		m.write(own, text)
		m.expect(check, cmdline.ExitUsage, want)
	}
	m.write(own, "SLUICE_HISTROY=2GiB\nexport AEP_PORT=1")
	m.expect(check, cmdline.ExitOK, "did you mean SLUICE_HISTORY", "line 2 is ignored")
	m.write("access.toml", validGrant+"expires =\n")
	m.expect(check, cmdline.ExitUsage, "access.toml")
	if _, err := os.Stat(m.path("data")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a check made the data directory: %v", err)
	}
}

// Covers R1511.
func TestCheckActsAsTheServicesUser(t *testing.T) {
	needRoot(t)
	m := newPackaged(t, nobody)
	const check = "serve --service --check"
	m.expect(check, cmdline.ExitUsage, "SLUICE_DATA", "permission denied")
	m.write("data/history.db", "")
	m.must(os.Chown(m.path("data"), nobody, nobody))
	m.expect(check, cmdline.ExitUsage, "history.db", "permission denied")
	m.must(os.Chown(m.path("data/history.db"), nobody, nobody))
	m.expect(check, cmdline.ExitOK)
	m.write("etc/sluice/sluice.env", "SLUICE_DOMAIN=relay.test\nSLUICE_ACME_DIRECTORY=https://127.0.0.1:9/dir")
	m.expect(check, cmdline.ExitOK, "sluice-tls.socket is not enabled")
	m.must(os.Chmod(m.path("access.toml"), 0o600))
	m.expect(check, cmdline.ExitUsage, "SLUICE_ACCESS: as the service's user", "permission denied")
}

// Covers R1512, R1513 and R1514.
func TestDoctorReportsSettingsAndReloads(t *testing.T) {
	m := newPackaged(t, os.Geteuid())
	p := cmdtest.Serve(t, "AEP_TOKEN_FILE="+m.path("tokens"), "SLUICE_ACCESS="+m.path("access.toml"), "SLUICE_SURFACES=aep")
	_, port, _ := strings.Cut(p.Addr, ":")
	m.write("etc/sluice/sluice.env", "AEP_PORT="+port)
	m.write("operator", operatorToken)
	m.write("bob", "bob-token-0123456789abcdef")
	const doctor = "doctor --quick --timeout 1m "
	remote := doctor + "--admin off " + p.Addr + " --token-file "
	m.expect(doctor+"--service", cmdline.ExitOK, "ok    settings", "ok    reloads")

	m.write("access.toml", "[[grant]]\nexpires =\n")
	m.write("tokens", "")
	m.must(p.Signal(syscall.SIGHUP))
	poll.Until(t, "both reloads to fail", func() bool {
		out := run(t, nil, strings.Fields(remote+m.path("operator"))...).Stdout
		return strings.Contains(out, "cannot load the token file") && strings.Contains(out, "cannot load the access file")
	})
	m.expect(remote+"@/operator", exitChecksFailed, "fail  reloads", m.path("access.toml"), "add --service")
	m.expect(remote+"@/bob", cmdline.ExitOK, "skip  reloads")
	m.expect(doctor+"--service", exitChecksFailed, "fail  settings     AEP_TOKEN_FILE", "ok    health")
}

// Covers R1510 and R1515.
func TestRootLeavesTheDataToItsOwner(t *testing.T) {
	needRoot(t)
	t.Chdir(t.TempDir())
	m := newPackaged(t, nobody)
	for _, dir := range []string{"data", "home"} {
		m.must(os.Mkdir(m.path(dir), 0o700))
		m.must(os.Chown(m.path(dir), nobody, nobody))
	}
	owned := func(dir string, user, least int) {
		t.Helper()
		m.must(filepath.Walk(m.path(dir), func(path string, info fs.FileInfo, err error) error {
			least--
			if err == nil && platform.Owner(info) != user {
				t.Errorf("%s belongs to %d", path, platform.Owner(info))
			}
			return err
		}))
		if least > 0 {
			t.Errorf("%s lacks %d files", dir, least)
		}
	}
	p := cmdtest.Serve(t, "SLUICE_DATA="+m.path("data"), "SLUICE_HISTORY=1MiB")
	p.Post(t, cmdtest.Event)
	owned("data", nobody, 5) // with -wal, -shm and -lock
	m.must(p.Signal(syscall.SIGKILL))
	p.Exit(t)
	m.must(os.Remove(m.path("data/history.db-shm")))

	m.expect("history export --service", cmdline.ExitOK, cmdtest.Event)
	m.expect("history backup --service @/data/copy.db", cmdline.ExitOK)
	m.expect("history backup --service @/home/copy.db", cmdline.ExitOK)
	owned("data", nobody, 6)
	owned("home/copy.db", 0, 1)
	m.expect("history restore @/home/copy.db", cmdline.ExitOK, "Restored sluice-data/history.db", "add --service")
	m.expect("history --service restore @/home/copy.db", cmdline.ExitOK, "Restored "+m.path("data"))
	m.expect("history restore --data @/data/a/b @/home/copy.db", cmdline.ExitOK)
	owned("data", nobody, 7)
	m.expect("sync status --service", cmdline.ExitFailed, m.path("data/sync.db"))
}
