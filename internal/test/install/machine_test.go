package install

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The users of a machine. Only the operator may use sudo.
const operator, alice, bob = "operator", "alice", "bob"

// newRoot fills the current directory with the least that Debian's programs need
// beside /usr.
const newRoot = `
	umask 022; chmod 755 .
	mkdir -p usr/lib etc/{pam.d,ssl/certs,systemd/system,apt/{apt.conf,preferences}.d} \
		var/{lib/dpkg/{info,updates},lib/apt/lists/partial,cache/apt/archives/partial,log/apt}
	for dir in bin sbin lib lib64; do ln -s usr/$dir $dir; done
	cp -a /etc/alternatives etc
	cp /usr/lib/os-release usr/lib; ln -s ../usr/lib/os-release etc
	od -An -N16 -tx1 /dev/urandom | tr -d ' ' >etc/machine-id
	echo 127.0.0.1 localhost server ` + domain + ` >etc/hosts

	echo root:x:0:0::/root:/bin/sh >etc/passwd; echo root:x:0: >etc/group
	echo USERGROUPS_ENAB yes >etc/login.defs
	id=1000
	for user in ` + operator + " " + alice + " " + bob + `; do
		echo $user:x:$id:$id::/home/$user:/bin/bash >>etc/passwd; echo $user:x:$id: >>etc/group
		install -d -m 700 -o $id -g $id home/$user
		id=$((id + 1))
	done
	printf '%s required pam_permit.so\n' auth account session >etc/pam.d/other
	printf 'Defaults secure_path=/usr/sbin:/usr/bin\n` + operator + ` ALL=(ALL) NOPASSWD: ALL\n' >etc/sudoers

	for package in passwd procps; do
		printf 'Package: %s\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: from /usr\n\n' $package
		touch var/lib/dpkg/info/$package.list
	done >var/lib/dpkg/status`

// machine is a server that systemd-nspawn boots. It has the host's /usr under an
// overlay, and shares the network of the test (see isolate).
type machine struct {
	t       *testing.T
	root    string // its files, but for /usr
	changes string // to /usr
	pid     string // of its systemd; empty while it is off
	nspawn  *exec.Cmd
}

// newMachine prepares a machine that is off.
func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: t.TempDir(), changes: filepath.Join(t.TempDir(), "usr")}
	sh(t, m.root, newRoot+`; mkdir "$changes"`, "changes="+m.changes)
	t.Cleanup(func() {
		if m.pid == "" {
			return
		}
		if t.Failed() {
			journal, _ := m.try(operator, "sudo journalctl --no-pager -n 40 -u 'sluice*'") // or why there is none
			t.Log(journal)
		}
		m.halt("poweroff")
	})
	return m
}

// write saves a file of the machine that everybody may read and run.
func (m *machine) write(name, text string) {
	m.t.Helper()
	sh(m.t, m.root, `install -D -m 755 /dev/stdin ".$name" <<<"$text"`, "name="+name, "text="+text)
}

func (m *machine) boot() {
	m.t.Helper()
	console := &relaytest.LogBuffer{}
	m.nspawn = exec.Command("systemd-nspawn", "--quiet", "--directory="+m.root, "--machine=server", "--overlay=/usr:"+m.changes+":/usr",
		"--register=no", "--keep-unit", "--resolv-conf=off", "--timezone=off", "--link-journal=no", "--console=pipe",
		"--boot", "--", "systemd.mask=getty.target", "systemd.unit=multi-user.target")
	m.nspawn.Stdout, m.nspawn.Stderr = console, console
	fixture.NoError(m.t, m.nspawn.Start())
	poll.NoError(m.t, func() error {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", m.nspawn.Process.Pid)) // none yet
		for pid := range strings.FieldsSeq(string(children)) {
			if name, _ := os.ReadFile("/proc/" + pid + "/comm"); string(name) == "systemd\n" {
				m.pid = pid
				return nil
			}
		}
		return fmt.Errorf("systemd does not start: %s", console)
	})
	m.await(operator, "sudo systemctl is-active multi-user.target")
}

// halt shuts the machine down, with "poweroff" or "reboot".
func (m *machine) halt(how string) {
	_, _ = m.try(operator, "sudo systemctl --no-block "+how) // the shutdown may end it
	_ = m.nspawn.Wait()                                      // a reboot has an exit status of its own
	m.pid = ""
}

func (m *machine) reboot() {
	m.t.Helper()
	m.halt("reboot")
	m.boot()
}

// command returns a script that runs as a user, in that user's home.
func (m *machine) command(ctx context.Context, user, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", m.pid, "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--root", "--wd",
		"setpriv", "--reuid", user, "--regid", user, "--clear-groups", "bash", "-euo", "pipefail", "-c", "cd; "+script)
	cmd.Env = []string{"PATH=/usr/bin", "HOME=/home/" + user, "BROWSER=" + browserPath}
	cmd.WaitDelay = poll.Patience
	return cmd
}

// try runs a script, and returns both of its outputs.
func (m *machine) try(user, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*poll.Patience)
	defer cancel()
	out, err := m.command(ctx, user, script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// run ends the test if the script fails.
func (m *machine) run(user, script string) string {
	m.t.Helper()
	out, err := m.try(user, script)
	fixture.NoError(m.t, err)
	return out
}

// await repeats a script until it succeeds.
func (m *machine) await(user, script string) (out string) {
	m.t.Helper()
	poll.NoError(m.t, func() (err error) {
		out, err = m.try(user, script)
		return err
	})
	return out
}

// follow runs the commands under a heading of the manual, and returns their output.
// The user does what the pages say in words: she waits for doctor to pass, pastes
// the invitation that is in her home, and agrees when a terminal asks.
func (m *machine) follow(user, page, heading string) string {
	m.t.Helper()
	return m.followSteps(user, manual.ExampleUnder(m.t, page, heading, "sh").Text)
}

// followSteps is follow for the text of an example.
func (m *machine) followSteps(user, steps string) (out string) {
	m.t.Helper()
	for line := range strings.Lines(steps) {
		switch {
		case strings.Contains(line, "sluice doctor"):
			out += m.await(user, line)
		case strings.Contains(line, "sluice login"):
			out += m.run(user, "exec <invitation; "+line)
		case strings.Contains(line, "apt purge"), strings.Contains(line, "--allow-downgrades"), strings.Contains(line, "install claude-code"):
			out += m.run(user, "script -qec '"+line+"' /dev/null <<<$'y\\ny'")
		default:
			out += m.run(user, line)
		}
		out += "\n"
	}
	return out
}
