package client

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/client/logins"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	maxLogins      = 100
	maxLoginsBytes = 1 << 20
	// loginsLockWait is how long a change waits for that of another process.
	loginsLockWait = 10 * time.Second
)

// Login is what is saved about one relay (R1300).
type Login = logins.Login

// Logins are the saved logins. The first is the default.
type Logins []Login

// LoginAddress returns the one spelling of an address under which its login is
// kept. It refuses an address that a saved token must not go to (R1303).
func LoginAddress(address string) (string, error) {
	r, err := New(address, "")
	if err != nil {
		return "", err
	}
	switch {
	case r.socket != "":
		return r.String(), nil
	case !logins.IsSecure(r.Base):
		return "", fmt.Errorf("%s would send the tokens unencrypted: use the relay's https address", logins.Spell(r.Base))
	}
	return logins.Spell(r.Base), nil
}

// Find returns the index of the login for an address, or of the default login if
// the address is empty. It returns -1 if there is none.
func (l Logins) Find(address string) int {
	if address == "" && len(l) > 0 {
		address = l[0].URL
	}
	address, err := LoginAddress(address)
	return slices.IndexFunc(l, func(login Login) bool { return err == nil && login.URL == address })
}

// LoadLogins returns the logins in a file. A path that leads to no file has none,
// also for a service that may not enter its home directory.
func LoadLogins(path string) (saved Logins, err error) {
	if _, missing := os.Stat(path); missing == nil {
		err = ReadFile(path, maxLoginsBytes, func(text []byte) error {
			saved, err = logins.Parse(text)
			return err
		})
	}
	return saved, err
}

// ChangeLogins replaces the logins in a file with what change returns. Changes by
// several processes take turns.
func ChangeLogins(path string, change func(Logins) (Logins, error)) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	unlock, err := platform.LockPath(filepath.Dir(path), platform.Exclusive, loginsLockWait)
	if err != nil {
		return err
	}
	defer unlock()
	saved, err := LoadLogins(path)
	if err != nil {
		return err
	}
	if saved, err = change(saved); err != nil {
		return err
	}
	if len(saved) > maxLogins {
		return fmt.Errorf(`at most %d logins can be saved (fixed limit): forget one with "sluice logout URL"`, maxLogins)
	}
	return WritePrivateJSON(path, logins.File{Version: logins.Version, Logins: append(Logins{}, saved...)})
}

// WithSavedToken returns the same relay with a login's token. It follows no
// redirect, because the token may go only to the login's address (R1303).
func (r *Relay) WithSavedToken(token string) *Relay {
	relay := r.WithToken(token).WithoutRedirects()
	relay.Saved = true
	return relay
}

// WithLogin returns the same relay with a login's tokens.
func (r *Relay) WithLogin(login Login) *Relay {
	relay := r.WithSavedToken(login.Token)
	if !login.Up {
		relay.publisher = r.WithSavedToken(login.PublishingToken())
		relay.publisher.publishes = true
	}
	return relay
}

// ForPublishing returns the relay with an invited login's adapter token, because the
// person's own may not publish (R1302). Without such a login it returns r.
func (r *Relay) ForPublishing() *Relay { return cmp.Or(r.publisher, r) }
