package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	loginsVersion  = 1
	maxLogins      = 100
	maxLoginsBytes = 1 << 20
	// loginsLockWait is how long a change waits for that of another process.
	loginsLockWait = 10 * time.Second
)

// Login is what is saved about one relay (R1300).
type Login struct {
	URL          string `json:"url"` // as LoginAddress returns it
	Token        string `json:"token"`
	AdapterToken string `json:"adapter_token"`
	CAFile       string `json:"ca_file,omitempty"` // absolute
	Up           bool   `json:"up,omitempty"`      // saved by "sluice up"

	// PhoneURL is the address of "sluice up --address", and PhoneToken may observe
	// and control there (R2143).
	PhoneURL   string `json:"phone_url,omitempty"`
	PhoneToken string `json:"phone_token,omitempty"`
}

// Logins are the saved logins. The first is the default.
type Logins []Login

type loginsFile struct {
	Version int    `json:"version"`
	Logins  Logins `json:"logins"`
}

// LoginAddress returns the one spelling of an address under which its login is
// kept. It refuses an address that a saved token must not go to (R1303).
func LoginAddress(address string) (string, error) {
	r, err := New(address, "")
	if err != nil {
		return "", err
	}
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[r.Base.Scheme]
	r.Base.Host = strings.TrimSuffix(strings.ToLower(r.Base.Host), defaultPort)
	if r.Base.Scheme != "https" && !r.Local() {
		return "", fmt.Errorf("%s would send the tokens unencrypted: use the relay's https address", r)
	}
	return r.String(), nil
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
func LoadLogins(path string) (logins Logins, err error) {
	if _, missing := os.Stat(path); missing == nil {
		err = ReadFile(path, maxLoginsBytes, func(text []byte) error {
			logins, err = parseLogins(text)
			return err
		})
	}
	return logins, err
}

func parseLogins(text []byte) (Logins, error) {
	var file loginsFile
	if json.Unmarshal(text, &file) != nil { // the error may quote a token
		return nil, errors.New("not a file of logins")
	}
	if file.Version != loginsVersion {
		return nil, fmt.Errorf("has version %d, and this program reads version %d", file.Version, loginsVersion)
	}
	for i, login := range file.Logins {
		if address, err := LoginAddress(login.URL); err != nil || address != login.URL {
			return nil, fmt.Errorf(`login %d has an address that "sluice login" does not save`, i+1)
		}
	}
	return file.Logins, nil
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
	logins, err := LoadLogins(path)
	if err != nil {
		return err
	}
	if logins, err = change(logins); err != nil {
		return err
	}
	if len(logins) > maxLogins {
		return fmt.Errorf(`at most %d logins can be saved (fixed limit): forget one with "sluice logout URL"`, maxLogins)
	}
	return WritePrivateJSON(path, loginsFile{loginsVersion, append(Logins{}, logins...)})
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
		relay.publisher = r.WithSavedToken(login.AdapterToken)
		relay.publisher.publishes = true
	}
	return relay
}

// ForPublishing returns the relay with an invited login's adapter token, because the
// person's own may not publish (R1302). Without such a login it returns r.
func (r *Relay) ForPublishing() *Relay { return cmp.Or(r.publisher, r) }
