package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/team"
)

const initHelp = `Sets up the installed package as a relay for a team. Run it as root:

   sluice init --domain relay.example.com

It writes /etc/sluice/team.env, which turns on TLS and a history and serves only
AEP, and an access file for "sluice invite". It overwrites nothing, starts
nothing, and prints what to run next.

A session belongs to the person whose adapter began it. Others in the fleet may
watch, cancel and pause it, but not answer it or publish into it. With
--owners=false, all share control of every session. If the access file exists, it
keeps its choice; with --owners, init says what to change in it.

The certificate comes from Let's Encrypt, whose terms of service you accept by
starting the relay. The name must lead to port 443 of this machine.

The history keeps 1GiB of events for at most 7 days. To keep more:

   sluice init --domain relay.example.com --history 24GiB --history-age 90d

The file on disk can be larger than that size, and a restore needs room for it
twice. To change either limit later, edit /etc/sluice/team.env and restart the
relay.

To use your own certificate instead, name its files:

   sluice init --domain relay.example.com --tls-cert /etc/sluice/fullchain.pem \
     --tls-key /etc/sluice/key.pem

The user sluice must be able to read them, and the service sees nothing in /home,
/root or /tmp. They are not copied: the relay reloads them after a renewal. To
check them again, repeat the command.

Exit codes: 0 done, 1 failed, 78 usage.`

const inviteHelp = `Gives a person access to one fleet. Run it as root on the relay's machine:

   sluice invite alice --fleet blue
   sluice invite wall --fleet blue --may observe
   sluice invite carol --fleet blue --answers-for alice --answers-for bob

It prints her invitation for "sluice login", which holds her own token and one for
her adapter that may only publish. The relay keeps only their hashes, so the
invitation cannot be shown again. A running relay accepts it within a second.
If the relay would refuse the access file, invite prints the invitation, but fails
and says what to correct.

It says whether sessions in the fleet have owners (see "sluice init"). If so, she
may answer only her own agents, and those of the people in --answers-for. That
takes a name, '*' for everybody, or a prefix that ends in ':*' or '/*'. To change
it later, edit answers_for in her grant in the access file.

It warns if the fleet is new, if --answers-for matches nobody, or if a name differs
from another only in case or Unicode form. "sluice people" lists the names in use.

Exit codes: 0 done, 1 failed, 78 usage.`

const revokeHelp = `Takes away the access of a person and her adapter. Run it as root on the relay's
machine:

   sluice revoke alice

A running relay ends her connections within a second. Her events stay. The name
must match exactly; a warning lists other spellings of it that still have access.
If one differs only in its Unicode form, as an accent can, revoke removes the
exact name, but fails and shows how to write the other.

If the relay would refuse the access file, revoke saves its change, but fails and
says why. She keeps her access until you have corrected that.

Exit codes: 0 done, 1 failed or no such person, 78 usage.`

// nextSteps stops the service first, because systemd refuses to start the socket
// of a service that runs.
const nextSteps = `
The operator's token, which sees every fleet, is in %[1]s.
%[3]s

Next, as root, start the relay, check it, and invite each person:

   systemctl stop sluice && systemctl enable --now sluice-tls.socket sluice
   sluice doctor --quick --token-file %[1]s %[2]s
   sluice invite alice --fleet blue
`

// What nextSteps says about the certificate.
const (
	acmeNote = `Starting the relay accepts the certificate authority's terms of service.
The check below fails until the certificate arrives, which takes a few seconds.`
	ownNote = `The relay reloads the certificate when its files change. After a renewal, the user
sluice must still be able to read them.`
)

// What invite says about the fleet (R1762).
const (
	ownersText = `
Sessions in the fleet %s have owners: only the owner may publish into one, and
only she and those who answer for her may answer it.
`
	noOwnersText = `
Sessions in the fleet %s have no owners: everybody with control may answer every
agent, and every invitation may publish into every session. To change that, set
"owners = true" under %s in %s.
`
)

const invitedText = `
Send this line to %s privately. It holds two tokens and is not shown again.
To use it, run this and paste it:

   sluice login %s
`

// teamCommands returns the commands that edit the files of the packaged relay.
func (a *app) teamCommands() []*cli.Command {
	root := func() cli.Flag {
		return &cli.StringFlag{Name: "root", Usage: "work on the files below `DIR`, as in DIR/etc/sluice", Value: "/", TakesFile: true}
	}
	commands := []*cli.Command{{
		Name: "init", Usage: "set up this machine as a relay for a team", Description: initHelp, Action: onMachine(a.runInit),
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "domain", Usage: "the relay's public host `NAME` (required)"},
			&cli.StringFlag{Name: "tls-cert", Usage: "PEM `FILE` of your own certificate and its chain", DefaultText: "one from Let's Encrypt", TakesFile: true},
			&cli.StringFlag{Name: "tls-key", Usage: "PEM `FILE` of the private key of --tls-cert", TakesFile: true},
			&cli.StringFlag{Name: "history", Usage: "maximum `SIZE` of the event history", DefaultText: team.DefaultHistorySize},
			&cli.StringFlag{Name: "history-age", Usage: "maximum `AGE` of its events, at least 1h", DefaultText: team.DefaultHistoryAge},
			&cli.BoolFlag{Name: "owners", Usage: "let people answer only their own agents, unless you pass --owners=false", Value: true},
			root(),
		},
	}, {
		Name: "invite", Usage: "give a person access to a fleet", ArgsUsage: "NAME", Description: inviteHelp, Action: onMachine(a.runInvite),
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "fleet", Usage: "the fleet's `NAME`, new or in use (required)"},
			&cli.StringSliceFlag{
				Name: "may", Usage: "her `RIGHTS`, comma-separated: observe, publish, control, operate",
				Value: []string{"observe", "control"}, DefaultText: "observe,control", Config: cli.StringConfig{TrimSpace: true},
			},
			&cli.StringSliceFlag{
				Name: "answers-for", Usage: "let her answer the agents of `NAME` too; may be repeated",
				DefaultText: "nobody else", Config: cli.StringConfig{TrimSpace: true},
			},
			&cli.StringFlag{Name: "address", Usage: "the `URL` at which she reaches the relay", DefaultText: "https:// and the relay's domain"},
			root(),
		},
	}, {
		Name: "revoke", Usage: "take a person's access away", ArgsUsage: "NAME", Description: revokeHelp, Action: onMachine(a.runRevoke),
		Flags: []cli.Flag{&cli.StringFlag{Name: "fleet", Usage: "only in the fleet `NAME`", DefaultText: "every fleet"}, root()},
	}, {
		Name: "people", Usage: "list who has access", Description: peopleHelp, Action: onMachine(a.runPeople),
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "fleet", Usage: "only the fleet `NAME`", DefaultText: "every fleet"},
			&cli.BoolFlag{Name: "json", Usage: "print one JSON object per line"},
			root(),
		},
	}}
	for _, c := range commands {
		c.Metadata = map[string]any{cmdline.OwnWarnings: true} // see onMachine
	}
	return commands
}

// onMachine makes an action of run. It refuses flags that are empty or repeated,
// because either could select the wrong fleet or machine.
func onMachine(run func(*cli.Command, team.Machine) error) cli.ActionFunc {
	return func(_ context.Context, cmd *cli.Command) error {
		if repeated := cmdline.Conflicting(cmd); len(repeated) > 0 {
			return cmdline.UsageError{Err: fmt.Errorf("--%s is given more than once", repeated[0])}
		}
		root := cmd.String("root")
		if info, err := os.Stat(root); err != nil || !info.IsDir() {
			return cmdline.UsageError{Err: fmt.Errorf("--root: %q is not a directory", root)}
		}
		err := run(cmd, team.Machine{Root: root})
		if _, usage := errors.AsType[cmdline.UsageError](err); usage || err == nil {
			return err
		}
		if errors.Is(err, fs.ErrPermission) && os.Geteuid() > 0 {
			err = fmt.Errorf("%w; run it as root, with sudo", err)
		}
		return fmt.Errorf("%s: %w", cmd.Name, err)
	}
}

func (a *app) runInit(cmd *cli.Command, m team.Machine) error {
	if err := cmdline.NoArguments(cmd); err != nil {
		return cmdline.UsageError{Err: fmt.Errorf("%w; give the host name with --domain", err)}
	}
	setUp, note := initWithACME, acmeNote
	if cmd.IsSet("tls-cert") || cmd.IsSet("tls-key") {
		setUp, note = initWithCertificate, ownNote
	}
	history, err := historyLimits(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	options := team.Options{History: history}
	if cmd.IsSet("owners") {
		options.Owners = new(cmd.Bool("owners"))
	}
	setup, err := setUp(cmd, m, options)
	if err != nil {
		return err
	}
	cmdline.Warn(cmd, setup.Warnings...)
	for _, path := range setup.Kept {
		fmt.Fprintln(a.Stdout, "Kept ", path)
	}
	for _, path := range setup.Wrote {
		fmt.Fprintln(a.Stdout, "Wrote", path)
	}
	_, err = fmt.Fprintf(a.Stdout, nextSteps, setup.TokenFile, setup.URL, note)
	return err
}

func historyLimits(cmd *cli.Command) (team.History, error) {
	h := team.History{Size: cmd.String("history"), Age: cmd.String("history-age")}
	if err := team.CheckHistorySize(cmp.Or(h.Size, team.DefaultHistorySize)); err != nil {
		return h, fmt.Errorf("--history: %w", err)
	}
	if err := team.CheckHistoryAge(cmp.Or(h.Age, team.DefaultHistoryAge)); err != nil {
		return h, fmt.Errorf("--history-age: %w", err)
	}
	return h, nil
}

func initWithACME(cmd *cli.Command, m team.Machine, o team.Options) (team.Setup, error) {
	domains, err := team.ParseDomain(cmd.String("domain"))
	if err != nil {
		return team.Setup{}, cmdline.UsageError{Err: fmt.Errorf("--domain: %w", err)}
	}
	return m.Init(domains, o)
}

func initWithCertificate(cmd *cli.Command, m team.Machine, o team.Options) (team.Setup, error) {
	hosts, err := team.ParseHosts(cmd.String("domain"))
	if err != nil {
		return team.Setup{}, cmdline.UsageError{Err: fmt.Errorf("--domain: %w", err)}
	}
	var paths [2]string
	for i, flag := range []string{"tls-cert", "tls-key"} {
		paths[i], err = relayPath(cmd.String(flag), m)
		if err != nil {
			return team.Setup{}, cmdline.UsageError{Err: fmt.Errorf("--%s: %w", flag, err)}
		}
	}
	return m.InitWithCertificate(hosts, team.Certificate{File: paths[0], KeyFile: paths[1]}, o)
}

// relayPath returns the path at which the relay finds a file. It keeps symbolic
// links, which a renewal may point elsewhere.
func relayPath(path string, m team.Machine) (_ string, err error) {
	if path == "" {
		return "", errors.New("is missing; give both --tls-cert and --tls-key, which may be the same file")
	}
	if m.Root == "/" && !filepath.IsAbs(path) {
		path, err = filepath.Abs(path)
	}
	return path, cmp.Or(err, team.CheckPath(path))
}

func (a *app) runInvite(cmd *cli.Command, m team.Machine) error {
	if cmd.NArg() != 1 || !cmd.IsSet("fleet") {
		return cmdline.UsageError{Err: errors.New("invite takes one name and a fleet, as in: sluice invite alice --fleet blue")}
	}
	person, err := team.NewPerson(cmd.Args().First(), cmd.String("fleet"), cmd.StringSlice("may"), cmd.StringSlice("answers-for")...)
	if field, ok := errors.AsType[*auth.FieldError](err); ok && field.Field != "name" {
		err = fmt.Errorf("--%s: %w", strings.ReplaceAll(field.Field, "_", "-"), field.Err)
	}
	if err == nil && cmd.IsSet("address") {
		err = checkAddress(cmd.String("address"))
	}
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	invitation, warnings, inviting := m.Invite(person, strings.TrimRight(cmd.String("address"), "/"))
	if !team.Saved(inviting) {
		return inviting
	}
	if _, err := fmt.Fprintln(a.Stdout, invitation.Encode()); err != nil {
		_, _, undoing := m.Revoke(person.Name, person.Fleet) // nobody has the tokens
		if team.Saved(undoing) || errors.Is(undoing, team.ErrOtherForm) {
			return err
		}
		return errors.Join(err, undoing)
	}
	cmdline.Warn(cmd, warnings...)
	if invitation.Owners {
		fmt.Fprintf(a.Stderr, ownersText, person.Fleet)
	} else {
		fmt.Fprintf(a.Stderr, noOwnersText, person.Fleet, auth.FleetTable(person.Fleet), invitation.AccessFile)
	}
	fmt.Fprintf(a.Stderr, invitedText, person.Name, invitation.URL)
	return inviting
}

// checkAddress refuses an address that login would refuse.
func checkAddress(address string) error {
	if err := auth.CheckRelayURL(address); err != nil {
		return fmt.Errorf("--address: %w", err)
	}
	if _, err := client.LoginAddress(address); err != nil {
		return errors.New("--address: must start with https://, because saved tokens travel only over TLS or loopback")
	}
	return nil
}

func (a *app) runRevoke(cmd *cli.Command, m team.Machine) error {
	name := cmd.Args().First()
	if cmd.NArg() != 1 || name == "" {
		return cmdline.UsageError{Err: errors.New("revoke takes one name, as in: sluice revoke alice")}
	}
	fleets, warnings, err := m.Revoke(name, cmd.String("fleet"))
	if err != nil {
		cmdline.Warn(cmd, warnings...)
		return err
	}
	slices.Sort(fleets)
	_, err = fmt.Fprintf(a.Stdout, "%s no longer has access to %s.\n", name, strings.Join(fleets, ", "))
	cmdline.Warn(cmd, warnings...)
	return err
}
