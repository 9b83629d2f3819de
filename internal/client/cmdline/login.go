package cmdline

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// LoginsFile returns the path of the saved logins. Any error is a UsageError.
func (e *Env) LoginsFile() (string, error) {
	if e.StateHome() == "" {
		return "", UsageError{Err: errors.New("no home directory: set HOME or XDG_STATE_HOME")}
	}
	return filepath.Abs(filepath.Join(e.StateHome(), "sluice", "logins.json"))
}

// Logins returns the saved logins. Any error is a UsageError.
func (e *Env) Logins() (logins client.Logins, err error) {
	if path, homeless := e.LoginsFile(); homeless == nil {
		if logins, err = client.LoadLogins(path); err != nil {
			return nil, UsageError{Err: err}
		}
	}
	return logins, nil
}

// Login returns the login for an address, or the default login if the address is
// empty. It returns the zero Login if there is none. Any error is a UsageError.
func (e *Env) Login(address string) (client.Login, error) {
	logins, err := e.Logins()
	if i := logins.Find(address); i >= 0 {
		return logins[i], nil
	}
	return client.Login{}, err
}

// WarnOfLoginOverrides names the variables that take precedence over a login.
func (e *Env) WarnOfLoginOverrides(cmd *cli.Command) {
	for _, name := range []string{EnvURL, settings.EnvToken, settings.EnvTokenFile} {
		if e.Variable(name) != "" {
			Warn(cmd, name+" is set, and commands prefer it to the saved login")
		}
	}
}

// RelayOrLogin is like [Env.RelayAt], but takes what is missing from a saved login
// (R1302). Any error is a UsageError.
func (e *Env) RelayOrLogin(cmd *cli.Command, address, token string) (*client.Relay, error) {
	if invited, err := client.InvitedLogin(address, token); err == nil {
		address = invited.URL // a login for it may name a certificate authority
	}
	if address == "" && token != "" { // a login must not redirect a script's token
		return e.RelayAt(cmd, address, token)
	}
	login, err := e.Login(address)
	if err != nil && token == "" {
		return nil, err
	}
	r, err := e.RelayAt(cmd, cmp.Or(login.URL, address), token)
	if err != nil {
		return nil, err
	}
	if login.Up {
		r.StartedBy("sluice up")
	}
	if r.Roots == nil && login.CAFile != "" {
		roots, err := client.LoadRoots(login.CAFile)
		if err != nil {
			return nil, UsageError{Err: fmt.Errorf("the --%s of the login to %s: %w", FlagCAFile, login.URL, err)}
		}
		r.Trust(roots)
	}
	if token == "" && login.Token != "" {
		r = r.WithLogin(login)
	}
	return r, nil
}
