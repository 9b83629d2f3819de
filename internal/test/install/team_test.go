package install

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/fixture"
	"github.com/sluice-relay/sluice/internal/test/pebble"
	"github.com/sluice-relay/sluice/internal/test/poll"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

// debVariable names the package. It is set only inside the namespaces.
const debVariable = "SLUICE_TEAM_DEB"

// isolateTeam runs TestTeamFromThePackage in new namespaces. There port 443 and
// /etc/hosts are its own, it reaches only loopback, and no process outlives it.
func isolateTeam(t *testing.T, deb string) {
	const unshare = "unshare --net --pid --fork --mount-proc --kill-child "
	if exec.Command("sh", "-c", unshare+"sh -c 'dpkg --version && ip -V && curl -V && systemd-socket-activate --version'").Run() != nil {
		t.Skip("needs root, namespaces, dpkg, ip, curl and systemd-socket-activate")
	}
	self, err := os.Executable()
	fixture.NoError(t, err)
	contains(t, sh(t, t.TempDir(), `
		echo 127.0.0.1 localhost relay.sluice.test >hosts
		`+unshare+`sh -c 'ip link set lo up && mount --bind hosts /etc/hosts &&
			"$0" -test.v -test.timeout 5m -test.run TestTeamFromThePackage' "$self"`,
		"self="+self, debVariable+"="+deb), "--- PASS: TestTeamFromThePackage")
}

// startUnits does what systemd does with the installed sluice-tls.socket and
// sluice.service, but for the sandbox. The relay starts at the first connection.
const startUnits = `
	units=usr/lib/systemd/system
	service() { sed -n "s/^$1=-\?//p" $units/sluice.service; }
	socket() { sed -n "s/^$1=//p" $units/sluice-tls.socket; }
	owner=$(grep "^$(service User):" etc/passwd | cut -d: -f3,4)
	install -d -m "$(service StateDirectoryMode)" -o "${owner%:*}" -g "${owner#*:}" "var/lib/$(service StateDirectory)"
	mkdir proc
	variables=$(service Environment; for file in $(service EnvironmentFile); do grep '^[A-Z]' ".$file"; done)
	exec systemd-socket-activate --listen="$(socket ListenStream)" --fdname="$(socket FileDescriptorName)" \
		env $variables unshare --mount-proc=proc chroot --userspec="$owner" . $(service ExecStart)`

// browser follows the address that sluice open gives it, and saves what it finds.
const browser = `#!/bin/sh
curl -fsSL -H 'Accept: text/html' --cacert "$SSL_CERT_FILE" -w '\n%{url_effective}\n' "$1" >page.part; mv page.part page
`

// R1321 to R1326: the steps of docs/team.md, with Pebble for Let's Encrypt.
func TestTeamFromThePackage(t *testing.T) {
	deb := os.Getenv(debVariable)
	if deb == "" {
		t.Skip("TestDist runs it in namespaces")
	}
	if os.Getppid() > 1 || sh(t, ".", "ip route") != "" {
		t.Fatal("not in new namespaces")
	}
	authority, root, shared := pebble.New(t), t.TempDir(), t.TempDir()
	authority.RelayPort = "443"
	authority.Start(90 * 86400)
	fixture.NoError(t, os.WriteFile(filepath.Join(shared, "roots.pem"), authority.RootPEM, 0o600))
	fixture.NoError(t, os.WriteFile(filepath.Join(shared, "browser"), []byte(browser), 0o700))
	os.Clearenv()
	t.Setenv("PATH", root+"/usr/bin:/usr/bin:/bin:/usr/sbin:/sbin")
	t.Setenv("SSL_CERT_FILE", filepath.Join(shared, "roots.pem"))
	t.Setenv("BROWSER", filepath.Join(shared, "browser"))
	const url = "https://relay.sluice.test"
	sh(t, root, "chmod 755 .; "+emptyRoot)

	// Five commands on the server. Only a private authority needs the second.
	contains(t, sh(t, root, dpkg+"-i "+deb), "sluice init")
	sh(t, root, fmt.Sprintf(`install -m 644 %s etc/pebble.pem
		printf 'SLUICE_ACME_DIRECTORY=%s\nSLUICE_CA_FILE=/etc/pebble.pem\n' >>etc/sluice/sluice.env`, authority.CAFile, authority.Directory))
	contains(t, sh(t, root, "sluice init --domain relay.sluice.test --root . 2>&1"),
		"Kept  etc/sluice/tokens\nWrote etc/sluice/access.toml\nWrote etc/sluice/team.env\n", "sluice-tls.socket")
	log := background(t, root, startUnits)
	poll.Until(t, "a certificate", func() bool {
		if c, err := net.Dial("tcp", "relay.sluice.test:443"); err == nil {
			_ = c.Close()
		}
		return strings.Contains(log.String(), "certificate obtained")
	})
	t.Log(sh(t, root, "sluice doctor --quick --token-file etc/sluice/tokens "+url))
	if strings.Contains(log.String(), "WARN") {
		t.Error("the relay warns")
	}

	// Two commands for each person, who then publishes and opens the board.
	homes := map[string]string{"alice": t.TempDir(), "bob": t.TempDir()}
	as := func(name, script string) string {
		t.Helper()
		return sh(t, homes[name], script, "HOME="+homes[name], "XDG_STATE_HOME=")
	}
	for name, fleet := range map[string]string{"alice": "blue", "bob": "green"} {
		invitation := sh(t, root, "sluice invite "+name+" --fleet "+fleet+" --root .")
		as(name, "sluice login "+url+" <<<"+invitation)
		as(name, "sluice adapter install claude-code --yes --listen 127.0.0.1:"+testrelay.FixedPort(t)) // they share this machine
		as(name, `sluice adapter hook claude-code <<<'{"hook_event_name":"SessionStart","session_id":"of-`+name+`","cwd":"/"}'`)
		poll.Until(t, "the session of "+name, func() bool { return strings.Contains(as(name, "sluice sessions --json"), "of-"+name) })
		as(name, "sluice open")
		poll.Until(t, "the browser", func() bool { return as(name, "find . -name page") != "" })
		invited, err := auth.ParseInvitation(invitation)
		fixture.NoError(t, err)
		contains(t, as(name, "cat page"), "<title>Sluice</title>", "\n"+url+"/#token="+invited.Token)
	}
	for name, other := range map[string]string{"alice": "bob", "bob": "alice"} {
		if seen := as(name, "sluice sessions --json"); strings.Contains(seen, "of-"+other) {
			t.Errorf("%s sees another fleet: %s", name, seen)
		}
	}
	contains(t, sh(t, root, "sluice sessions --json --token-file etc/sluice/tokens --url "+url), "of-alice", "of-bob")

	tail := background(t, homes["alice"], "HOME=$PWD sluice tail --since all --json || echo exit $?")
	poll.Until(t, "her event", func() bool { return strings.Contains(tail.String(), "of-alice") })
	sh(t, root, "sluice revoke alice --root .")
	poll.Until(t, "the end of her connection", func() bool { return strings.Contains(tail.String(), "exit 1") })
	contains(t, as("bob", "sluice sessions --json"), "of-bob")

	if left := sh(t, root, dpkg+"--purge sluice >&2; find etc -path '*sluice*'"); left != "" {
		t.Errorf("a purge left %q", left)
	}
}

// background starts a script and returns its output, which a failed test logs.
func background(t *testing.T, dir, script string) *relaytest.LogBuffer {
	out := &relaytest.LogBuffer{}
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, out, out
	fixture.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // fails if it has ended
		t.Log(out.String())
	})
	return out
}
