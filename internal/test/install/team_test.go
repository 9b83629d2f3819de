package install

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/pebble"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/released"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// These name the directories of the packages. They are set only inside the namespaces.
const (
	distVariable      = "SLUICE_TEAM_DIST"
	firstDistVariable = "SLUICE_TEAM_FIRST_DIST"
	recentDistPrefix  = "SLUICE_TEAM_DIST_" // a recent release's commit follows
)

// recentReleases are the previous release and those back to 1.3.0.
var recentReleases = []struct{ version, commit string }{
	{"1.13.0", released.V1130},
	{"1.12.0", released.V1120},
	{"1.11.0", released.V1110},
	{"1.10.0", released.V1100},
	{"1.9.0", released.V190},
	{"1.8.0", released.V180},
	{"1.7.0", released.V170},
	{"1.6.0", released.V160},
	{"1.5.0", released.V150},
	{"1.4.0", released.V140},
	{"1.3.0", released.V130},
}

const (
	teamPage, installPage, upgradePage = "team.md", "reference/install.md", "reference/upgrading.md"

	domain   = "relay.example.com" // as on those pages
	relayURL = "https://" + domain

	// pebbleDropIn chooses the authority, so that the pages' commands run unchanged.
	pebbleDropIn = "/etc/systemd/system/sluice.service.d/pebble.conf"

	// editSettings must not make a later upgrade stop to ask.
	editSettings = "sudo tee -a /etc/sluice/sluice.env <<<SLUICE_HISTORY_AGE=48h"

	mainPID = "sudo systemctl show --value -p MainPID sluice"

	// asOperator are the flags of a command that uses the operator's token.
	asOperator = " --token-file /etc/sluice/tokens --url " + relayURL
)

// browser follows the address that sluice open gives it, and saves what it finds.
const browserPath, browser = "/opt/browser", `#!/bin/sh
curl -fsSL -H 'Accept: text/html' -w '\n%{url_effective}\n' "$1" >page.part; mv page.part page`

// R1321 to R1326, R1500: the steps of docs/team.md, with Pebble for Let's Encrypt.
func TestTeamFromThePackage(t *testing.T) {
	dist, firstDist := os.Getenv(distVariable), os.Getenv(firstDistVariable)
	if dist == "" {
		t.Skip("TestDistWithoutATag runs it in namespaces")
	}
	if os.Getppid() > 1 || sh(t, ".", "ip route") != "" {
		t.Fatal("not in new namespaces")
	}
	authority := pebble.New(t)
	authority.RelayPort = "443"
	authority.Start(90 * 86400)

	t.Run("from set-up to removal", func(t *testing.T) {
		s := newServer(t, authority, dist)
		contains(t, s.follow(operator, teamPage, "Set up the server"), "Wrote /etc/sluice/team.env")
		if log := s.journal(); strings.Contains(log, "WARN") {
			t.Errorf("the relay warns:\n%s", log)
		}
		orders := authority.Orders()
		s.join()
		s.mistype()
		s.run(operator, "for _ in 1 2 3 4 5 6; do sudo systemctl restart sluice; done")
		s.serves("of-alice")
		s.backUpAndRestore()
		s.reboot()
		s.serves("of-alice")
		s.revoke()

		s = s.move(newServer(t, authority, dist))
		if more := authority.Orders() - orders; more != 0 {
			t.Errorf("the relay ordered %d more certificates", more)
		}
		s.remove()
	})

	t.Run("upgrade from 1.0.0", func(t *testing.T) {
		if firstDist == "" {
			t.Skipf("this clone lacks the commit %s: run git fetch --unshallow", released.V100)
		}
		s := newServer(t, authority, firstDist)
		s.follow(operator, teamPage, "Set up the server")
		s.publish("before")
		s.run(operator, editSettings)
		const files = "sudo cat /etc/sluice/{sluice.env,team.env,tokens,access.toml}"
		before := s.run(operator, files)

		s.follow(operator, teamPage, "Back up")
		s.ownsItsData()
		s.download(dist)
		contains(t, s.follow(operator, upgradePage, "Upgrade the relay"), "1 upgraded")
		s.serves("before")
		s.run(operator, "sudo cmp /usr/bin/sluice /proc/$(sudo systemctl show --value -p MainPID sluice)/exe")
		if after := s.run(operator, files); after != before {
			t.Errorf("the upgrade changed the settings:\n%s", after)
		}
		if state := s.run(operator, "systemctl is-enabled sluice.socket || true"); state != "disabled" {
			t.Errorf("sluice.socket is %s", state)
		}
		// A start opens the socket only if the package has enabled it again.
		s.run(operator, "sudo systemctl stop sluice-tls.socket sluice; sudo systemctl start sluice")
		s.serves("before")
		s.mistype()
		s.turnOnOwners()
	})

	for _, recent := range recentReleases {
		t.Run("upgrade from "+recent.version, func(t *testing.T) {
			recentDist := os.Getenv(recentDistPrefix + recent.commit)
			if recentDist == "" {
				t.Skipf("this clone lacks the commit %s: run git fetch --unshallow", recent.commit)
			}
			s := newServer(t, authority, recentDist)
			s.follow(operator, teamPage, "Set up the server")
			s.publish("before")
			s.run(operator, editSettings)
			s.follow(operator, teamPage, "Back up")
			s.download(dist)
			contains(t, s.follow(operator, upgradePage, "Upgrade the relay"), "1 upgraded")
			s.serves("before")
			s.run(operator, "sudo sluice doctor --quick --service")
			if recent.commit == released.Previous {
				s.goBack(recentDist, dist)
			}
			s.run(operator, "sudo grep =48h /etc/sluice/sluice.env")
		})
	}

	t.Run("back from a first installation", func(t *testing.T) {
		const previous = released.Previous
		previousDist := os.Getenv(recentDistPrefix + previous)
		if previousDist == "" {
			t.Skipf("this clone lacks the commit %s: run git fetch --unshallow", previous)
		}
		s := newServer(t, authority, dist)
		s.follow(operator, teamPage, "Set up the server")
		s.publish("before")
		s.run(operator, editSettings)
		s.follow(operator, teamPage, "Back up")
		s.goBack(previousDist, dist)
		s.run(operator, "sudo grep =48h /etc/sluice/sluice.env")
	})

	t.Run("own certificate and a socket that is not enabled", func(t *testing.T) {
		s := newServer(t, authority, cmp.Or(firstDist, dist))
		s.run(operator, "sudo rm "+pebbleDropIn) // the relay refuses an authority without a domain
		s.follow(operator, upgradePage, "Upgrade the relay")
		s.run(operator, "sudo systemctl enable --now sluice")
		s.download(dist)
		s.follow(operator, upgradePage, "Upgrade the relay")
		s.closedAfter("curl -fsS http://127.0.0.1:8787/readyz")
		s.reboot()
		s.closedAfter("curl -fsS http://127.0.0.1:8787/readyz")

		s.useOwnCertificate()
		s.run(operator, "sudo systemctl restart sluice")
		s.closedAfter("sudo journalctl -u sluice | grep 'permission denied.*enable --now sluice-tls.socket'")
		s.run(operator, "sudo systemctl stop sluice; sudo systemctl enable --now sluice-tls.socket sluice")
		s.serves()
		s.mistype()
	})
}

// server is a machine with the steps of a relay's life.
type server struct{ *machine }

// newServer boots a machine that trusts the authority, and whose operator has the
// packages of dist.
func newServer(t *testing.T, authority *pebble.Authority, dist string) server {
	s := server{newMachine(t)}
	directoryCA, err := os.ReadFile(authority.CAFile)
	fixture.NoError(t, err)
	s.write("/etc/ssl/certs/ca-certificates.crt", string(directoryCA)+string(authority.RootPEM))
	s.write(pebbleDropIn, "[Service]\nEnvironment=SLUICE_ACME_DIRECTORY="+authority.Directory)
	s.write(browserPath, browser)
	s.download(dist)
	s.boot()
	return s
}

// download gives the operator the packages of dist, in place of any others. As after
// a default "make dist", one is for another architecture.
func (s server) download(dist string) {
	sh(s.t, filepath.Join(s.root, "home", operator), `
		rm -f sluice_*; cp "$dist"/*.deb .
		mkdir -p -m 755 other/DEBIAN
		printf 'Package: sluice\nVersion: 1.0.0\nArchitecture: s390x\nMaintainer: test\nDescription: other\n' >other/DEBIAN/control
		dpkg-deb --build other sluice_1.0.0_linux_s390x.deb`, "dist="+dist)
}

func (s server) journal() string { return s.run(operator, "sudo journalctl --no-pager -u sluice") }

// serves waits until port 443 leads to a relay with a valid certificate, and returns
// its sessions, among which must be those given.
func (s server) serves(sessions ...string) string {
	s.t.Helper()
	out := s.await(operator, "sudo sluice sessions --json"+asOperator)
	contains(s.t, out, sessions...)
	return out
}

// closedAfter waits until a script succeeds, and checks that nothing listens on port 443.
func (s server) closedAfter(script string) {
	s.t.Helper()
	s.await(operator, script)
	c, err := net.Dial("tcp", "127.0.0.1:443")
	if err == nil {
		_ = c.Close()
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		s.t.Errorf("port 443 is not closed: %v", err)
	}
}

func (s server) publish(session string) {
	s.t.Helper()
	s.run(operator, "sudo sluice emit"+asOperator+" <<<'"+relaytest.Event{Session: session}.JSON()+"'")
}

// join invites Alice and Bob, who each publish a session and see only their own.
func (s server) join() {
	t := s.t
	invitations := regexp.MustCompile(`sluice_invitation_\S+`).FindAllString(s.follow(operator, teamPage, "Invite people"), -1)
	if len(invitations) != 2 {
		t.Fatalf("got %d invitations", len(invitations))
	}
	for i, name := range []string{alice, bob} {
		s.write("/home/"+name+"/invitation", invitations[i])
		s.follow(name, teamPage, "Join")
		s.run(name, `sluice adapter hook claude-code <<<'{"hook_event_name":"SessionStart","session_id":"of-`+name+`","cwd":"/"}'`)
		s.await(name, "sluice sessions --json | grep of-"+name)
		s.run(name, "sluice adapter stop") // they share this machine, and so the adapter's port
		invited, err := auth.ParseInvitation(invitations[i])
		fixture.NoError(t, err)
		contains(t, s.await(name, "cat page"), "<title>Sluice</title>", "\n"+relayURL+"/#token="+invited.Token)
	}
	for name, other := range map[string]string{alice: bob, bob: alice} {
		if seen := s.run(name, "sluice sessions --json"); strings.Contains(seen, "of-"+other) {
			t.Errorf("%s sees another fleet: %s", name, seen)
		}
	}
	s.serves("of-alice", "of-bob", `"owner":"alice"`, `"owner":"bob"`)
	contains(t, s.run(operator, "sudo sluice people"), alice, bob)
}

// mistype makes a typo in a setting, which the page's check finds. The operator
// restarts all the same, while a client waits, and then corrects it.
func (s server) mistype() {
	t := s.t
	before := s.run(operator, mainPID)
	s.run(operator, "sudo tee -a /etc/sluice/sluice.env <<<SLUICE_HISTORY=2G")
	out, err := s.try(operator, manual.ExampleUnder(t, teamPage, "Change a setting", "sh").Text)
	if err == nil || !strings.Contains(out, "SLUICE_HISTORY") || s.run(operator, mainPID) != before {
		t.Errorf("the check does not stop the restart: %v\n%s", err, out)
	}

	s.run(operator, "sudo systemctl restart sluice")
	client, err := net.Dial("tcp", "127.0.0.1:443")
	fixture.NoError(t, err)
	defer client.Close()
	// By default, systemd gives up after five starts.
	s.await(operator, "(($(sudo journalctl -u sluice | grep -c status=78) > 5))")

	s.run(operator, "sudo sed -i s/=2G$/=2GiB/ /etc/sluice/sluice.env")
	s.follow(operator, teamPage, "Change a setting")
	s.serves()
}

// backUpAndRestore loses files and events after a backup, and restores them while
// a client keeps connecting.
func (s server) backUpAndRestore() {
	s.follow(operator, teamPage, "Back up")
	s.publish("since-the-backup")
	s.run(operator, "sudo rm -r /etc/sluice/team.env /var/lib/sluice/acme")

	ctx, stopClient := context.WithCancel(s.t.Context())
	go poll.Within(poll.Patience, func() bool {
		if c, err := net.Dial("tcp", "127.0.0.1:443"); err == nil {
			_ = c.Close()
		}
		return ctx.Err() != nil
	})
	s.follow(operator, teamPage, "Restore")
	stopClient()
	if sessions := s.serves("of-alice", "of-bob"); strings.Contains(sessions, "since-the-backup") {
		s.t.Errorf("the history was not restored: %s", sessions)
	}
	s.publish("since-the-restore")
	s.ownsItsData()
}

func (s server) ownsItsData() {
	s.t.Helper()
	if files := s.run(operator, "sudo find /var/lib/sluice ! -user sluice"); files != "" {
		s.t.Errorf("the relay does not own %s", files)
	}
}

// revoke ends a connection of Alice, and leaves Bob's access.
func (s server) revoke() {
	out := &relaytest.LogBuffer{}
	tail := s.command(s.t.Context(), alice, "sluice tail --since all --json || echo exit $?")
	tail.Stdout = out
	fixture.NoError(s.t, tail.Start())
	poll.Until(s.t, "her event", func() bool { return strings.Contains(out.String(), "of-alice") })
	s.follow(operator, teamPage, "Take access away")
	poll.Until(s.t, "the end of her connection", func() bool { return strings.Contains(out.String(), "exit 1") })
	fixture.NoError(s.t, tail.Wait())
	contains(s.t, s.run(bob, "sluice sessions --json"), "of-bob")
}

// move takes the relay to a server where its user gets another ID. Bob's home moves
// too, because the old machine is off afterwards.
func (s server) move(to server) server {
	const heading = "Move to a new server"
	steps := slices.DeleteFunc(manual.Examples(manual.Page(s.t, teamPage)), func(e manual.Example) bool { return e.Heading != heading })
	s.followSteps(operator, steps[0].Text)
	if out, err := s.try(operator, "sudo systemctl start sluice"); err == nil || !strings.Contains(out, "masked") {
		s.t.Errorf("the old relay can start: %v\n%s", err, out)
	}
	oldID := s.run(operator, "id -u sluice")
	s.halt("poweroff")
	sh(s.t, s.root, `cp -a --parents home/operator/move home/bob "$to"`, "to="+to.root)

	to.run(operator, "sudo groupadd -g "+oldID+" other; sudo useradd --system -u "+oldID+" -g other other")
	to.followSteps(operator, steps[1].Text)
	to.serves("of-alice", "since-the-restore")
	contains(s.t, to.run(bob, "sluice sessions --json"), "of-bob")
	to.publish("since-the-move")
	to.ownsItsData()
	return to
}

// turnOnOwners repeats init with --owners after an upgrade, and adds what it prints.
func (s server) turnOnOwners() {
	advice := s.run(operator, "sudo sluice init --domain "+domain+" --owners")
	tables := regexp.MustCompile(`(?m)^ +(\[.*\]|owners = true)$`).FindAllString(advice, -1)
	contains(s.t, advice, "   owners = true")
	s.write("/opt/owners.toml", strings.Join(tables, "\n"))
	s.run(operator, "sudo tee -a /etc/sluice/access.toml </opt/owners.toml")
	s.run(operator, "sudo sluice invite alice --fleet blue --answers-for '*'")
	s.follow(operator, teamPage, "Change a setting")
	s.serves()
}

// goBack returns to an older release twice: first with the events since the upgrade, and then
// with the backup.
func (s server) goBack(olderDist, dist string) {
	s.publish("since-the-upgrade")
	steps := manual.ExampleUnder(s.t, upgradePage, "Go back", "sh").Text
	follow := func(steps string) string {
		s.download(olderDist)
		contains(s.t, s.followSteps(operator, steps), "1 downgraded")
		return s.serves("before")
	}
	contains(s.t, follow(steps), "since-the-upgrade")

	s.download(dist)
	s.follow(operator, upgradePage, "Upgrade the relay")
	s.serves("before", "since-the-upgrade")
	s.follow(operator, upgradePage, "Restore the backup")
	if sessions := follow(steps); strings.Contains(sessions, "since-the-upgrade") {
		s.t.Errorf("the history was not restored: %s", sessions)
	}
	s.publish("since-going-back")
	s.ownsItsData()
}

// remove leaves nothing of Sluice on the server or in Bob's home.
func (s server) remove() {
	s.follow(bob, installPage, "On a person's machine")
	s.follow(operator, installPage, "Removing everything")
	left := s.run(operator, `
		sudo find /etc /var/lib /home/bob /usr/bin /usr/lib/systemd -name '*sluice*' ! -name sluice.service.d
		sudo grep -rl sluice /etc/passwd /etc/group /home/bob/.claude 2>/dev/null || true
		ss -Hltn 'sport = 443'`)
	if left != "" {
		s.t.Errorf("left behind:\n%s", left)
	}
}

// useOwnCertificate runs init with a certificate from an authority that the machine trusts.
func (s server) useOwnCertificate() {
	ca := testcert.NewCA()
	pair := ca.Issue(time.Now().AddDate(0, 3, 0), domain)
	s.write("/etc/ssl/certs/own.pem", string(ca.PEM))
	s.write("/etc/sluice/cert.pem", string(pair.CertPEM))
	s.write("/etc/sluice/key.pem", string(pair.KeyPEM))
	s.run(operator, "sudo sluice init --domain "+domain+" --tls-cert /etc/sluice/cert.pem --tls-key /etc/sluice/key.pem")
}
