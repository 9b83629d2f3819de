//go:build unix

package main

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// What the directory of up holds (R1312).
const (
	upTokenFile        = "token"
	upAdapterTokenFile = "adapter.token"
	upPhoneTokenFile   = "phone.token"
	upAccessFile       = "access.toml"
	upStateFile        = "state.json"
	upDataDir          = "data"

	upStateVersion  = 1
	maxUpStateBytes = 64 << 10
	upDefaultPort   = 8787
)

// upGrants lets the user delete sessions too, which needs operate.
const upGrants = `# "sluice up" writes this file at each start.

[[grant]]
name = "you"
token_sha256 = "%x"
may = ["observe", "publish", "control", "operate"]

[[grant]]
name = "adapter"
token_sha256 = "%x"
may = ["publish"]
`

// upPhoneGrant is added while the relay has an address for phones (R2143).
const upPhoneGrant = `
[[grant]]
name = "phone"
token_sha256 = "%x"
may = ["observe", "control"]
`

// upDir is the directory of "sluice up", locked by this process.
type upDir struct {
	path                string
	unlock              func()
	token, adapterToken string
	phoneToken          string // "" without an address
	state               upState
}

type upState struct {
	Version int      `json:"version"`
	Port    int      `json:"port"`
	Offered []string `json:"offered,omitempty"` // the tools that are not asked about again
	Address string   `json:"address,omitempty"` // of the user's proxy
}

// openUpDir locks and reads the directory.
func openUpDir(path string) (*upDir, error) {
	d := &upDir{path: path, state: upState{Version: upStateVersion, Port: upDefaultPort}}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	err := client.ReadFile(filepath.Join(path, upStateFile), maxUpStateBytes, func(text []byte) error {
		err := json.Unmarshal(text, &d.state)
		if err == nil && d.state.Version != upStateVersion {
			err = fmt.Errorf("has version %d, and this program reads version %d", d.state.Version, upStateVersion)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if d.unlock, err = platform.LockPath(path, platform.Exclusive, 0); errors.Is(err, platform.ErrLocked) {
		return nil, fmt.Errorf(`"sluice up" is already running; to see its board, run "sluice open --url %s"`, d.login().URL)
	} else if err != nil {
		return nil, err
	}
	return d, nil
}

// grant reads or makes the tokens, and writes the access file for them.
func (d *upDir) grant() (err error) {
	if d.token, err = keptToken(filepath.Join(d.path, upTokenFile)); err != nil {
		return err
	}
	if d.adapterToken, err = keptToken(filepath.Join(d.path, upAdapterTokenFile)); err != nil {
		return err
	}
	grants := fmt.Appendf(nil, upGrants, sha256.Sum256([]byte(d.token)), sha256.Sum256([]byte(d.adapterToken)))
	phoneFile := filepath.Join(d.path, upPhoneTokenFile)
	if d.state.Address != "" {
		if d.phoneToken, err = keptToken(phoneFile); err != nil {
			return err
		}
		grants = fmt.Appendf(grants, upPhoneGrant, sha256.Sum256([]byte(d.phoneToken)))
	} else if err := os.Remove(phoneFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return client.WriteFile(filepath.Join(d.path, upAccessFile), grants)
}

// keptToken returns the token in a file, which it creates if necessary.
func keptToken(path string) (string, error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		token := rand.Text()
		return token, client.WriteFile(path, []byte(token+"\n"))
	}
	tokens, err := auth.ReadTokenFile(path)
	if err != nil {
		return "", fmt.Errorf("token file %w; remove it to get a new token", err)
	}
	return tokens[0], nil
}

// config returns the relay's configuration. It reads no variable, because one that
// is meant for another relay could expose this one (R1310).
func (d *upDir) config(noPush bool) (config.Config, error) {
	push := "on"
	if noPush {
		push = "off"
	}
	variables := config.Up(filepath.Join(d.path, upAccessFile), filepath.Join(d.path, upDataDir))
	variables[config.EnvPort] = strconv.Itoa(d.state.Port)
	variables["SLUICE_PUSH"] = push
	lookup := func(name string) (string, bool) {
		value, ok := variables[name]
		return value, ok
	}
	return config.FromEnv(config.WithContainerLimit(lookup, memory.ContainerLimit()))
}

func (d *upDir) login() client.Login {
	address, _ := client.LoginAddress("127.0.0.1:" + strconv.Itoa(d.state.Port)) // loopback is accepted
	return client.Login{URL: address, Token: d.token, AdapterToken: d.adapterToken, Up: true, PhoneURL: d.state.Address, PhoneToken: d.phoneToken}
}

func (d *upDir) save() error {
	return client.WritePrivateJSON(filepath.Join(d.path, upStateFile), d.state)
}
