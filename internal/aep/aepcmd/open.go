package aepcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/signin"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const flagOpenQR = "qr"

const openHelp = `Opens the relay's board in your browser, and signs you in:

   sluice open
   sluice open --token-file board.token

Show a code that signs a phone in. Anyone who sees it has your token:

   sluice open --qr --url https://relay.example.com

For the relay of "sluice up --address", the code has that address, and a token
that may only observe and control.

The token appears in no command line: the browser gets a loopback address that
works once. BROWSER chooses the browser. If there is none, as over SSH, open
only prints the board's address, without the token.

Of the tokens in --token-file, or else in AEP_TOKEN and AEP_TOKEN_FILE, open
prefers one without the operate right, and then one that may answer. Without
any, it uses your login's.

Exit codes: 0 success, or no browser; 1 the relay has no board or refuses the
token, or the browser failed; 78 invalid command line.`

func (a *app) openCommand() *cli.Command {
	flags := cmdline.RelayFlags()
	for _, f := range flags {
		if f, ok := f.(*cli.StringFlag); ok && f.Name == cmdline.FlagTokenFile {
			f.Usage = strings.Replace(f.Usage, "send the first token", "choose a token", 1)
		}
	}
	return &cli.Command{
		Name:        "open",
		Usage:       "open the board in a browser, or show a code for a phone",
		Description: openHelp,
		Flags:       append(flags, &cli.BoolFlag{Name: flagOpenQR, Usage: "show a QR code instead; needs an https address that is not loopback"}),
		Action:      a.runOpen,
	}
}

func (a *app) runOpen(ctx context.Context, cmd *cli.Command) error {
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	tokens, err := a.Tokens(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	relay, err := a.RelayOrLogin(cmd, a.Address(cmd), cmp.Or(tokens...))
	if err != nil {
		return err
	}
	tokens = slices.DeleteFunc(tokens, auth.HasInvitation) // after a token, it may be for another address
	if cmd.Bool(flagOpenQR) && len(tokens) == 0 && !relay.Invited {
		if relay, err = a.throughProxy(cmd, relay); err != nil {
			return err
		}
	}
	var login client.Login
	if relay.Saved {
		tokens = []string{relay.Token}
		login, _ = a.Login(relay.String()) // it has just been read
	}
	defer relay.HTTP.CloseIdleConnections()
	show := a.showInBrowser
	if cmd.Bool(flagOpenQR) {
		if err := signin.CheckForPhone(relay); err != nil {
			return cmdline.UsageError{Err: fmt.Errorf("--%s: %w", flagOpenQR, err)}
		}
		show = a.showCode
	}
	choice, err := signin.Choose(ctx, relay, tokens)
	if err == nil {
		fmt.Fprintln(a.Stdout, signin.Address(relay))
		err = show(ctx, relay, choice.Token)
	}
	note := func(text string) { fmt.Fprintf(a.Stderr, "%s: %s\n", cmd.FullName(), text) }
	switch {
	case errors.Is(err, signin.ErrNoBrowser) && relay.Invited:
		note("no browser found: open the address yourself, and paste your invitation there")
	case errors.Is(err, signin.ErrNoBrowser) && relay.Saved:
		file, _ := a.LoginsFile() // it has just been read
		note(`no browser found: open the address yourself, and enter your login's "token" from ` + file)
	case errors.Is(err, signin.ErrNoBrowser):
		note("no browser found: open the address yourself, and enter your token if the board asks")
	case err != nil:
		return cmdline.WithTokenHint(cmd, "open", err)
	case choice.Operate && !login.Up: // "sluice up" has no admin listener to operate
		note("this token may also operate the relay; a grant with only observe and control is safer in a browser")
	case choice.Token != "" && !choice.Control:
		note("this token may only watch; answering needs the control right")
	}
	return nil
}

// throughProxy returns the relay of "sluice up --address" as a phone reaches it, if
// relay has either of its addresses (R2144). Otherwise it returns relay.
func (a *app) throughProxy(cmd *cli.Command, relay *client.Relay) (*client.Relay, error) {
	logins, _ := a.Logins()                           // they have just been read
	address, _ := client.LoginAddress(relay.String()) // "" is no login's
	for _, login := range logins {
		if login.PhoneURL == "" || (address != login.URL && (address != login.PhoneURL || relay.Saved)) {
			continue
		}
		proxy, err := a.RelayAt(cmd, login.PhoneURL, "")
		if err != nil {
			return nil, err
		}
		return proxy.WithSavedToken(login.PhoneToken), nil
	}
	return relay, nil
}

// PhoneAddress returns an address as a login keeps it, or why a phone must not be
// sent there.
func PhoneAddress(address string) (string, error) {
	if !strings.HasPrefix(strings.ToLower(address), "https://") {
		return "", errors.New("needs your proxy's https address, such as https://laptop.example.com")
	}
	relay, err := client.New(address, "")
	if err != nil {
		return "", err
	}
	if signin.CheckForPhone(relay) != nil {
		return "", fmt.Errorf("a phone cannot reach %s, which is on this machine only", relay)
	}
	return client.LoginAddress(address)
}

func (a *app) showInBrowser(ctx context.Context, relay *client.Relay, token string) error {
	return signin.Browser{Environ: a.Environ}.Open(ctx, signin.Address(relay), token)
}

func (a *app) showCode(_ context.Context, relay *client.Relay, token string) error {
	code, err := signin.QR(relay, token, cmdline.Look(a.Stdout, false))
	if err != nil {
		return err
	}
	if token != "" {
		code += "Anyone who sees this code has your token. Clear the screen after scanning it.\n"
	}
	_, err = io.WriteString(a.Stdout, code)
	return err
}

// OpenBoard signs the user's browser in to the board of a login's relay. It reports
// whether it did; a missing browser is no error.
func OpenBoard(ctx context.Context, env *cmdline.Env, login client.Login) (bool, error) {
	err := signin.Browser{Environ: env.Environ}.Open(ctx, login.URL+"/", login.Token)
	if errors.Is(err, signin.ErrNoBrowser) {
		return false, nil
	}
	return err == nil, err
}
