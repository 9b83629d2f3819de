package team

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// ErrNotInForce means that an edit has changed the file, but that the relay refuses it (R4935).
var ErrNotInForce = errors.New("the change is saved, but has no effect yet")

// Saved reports whether an edit that has returned err is in the file.
func Saved(err error) bool { return err == nil || errors.Is(err, ErrNotInForce) }

// edit replaces the access file with what change makes of it (R1324). It does so even
// if the relay refuses the result, so that the grants at fault can be revoked one by one.
func (m Machine) edit(change func(_ auth.AccessText, env map[string]string) (auth.AccessText, error)) error {
	unlock, err := m.lock()
	if errors.Is(err, fs.ErrNotExist) {
		return m.notSetUp()
	} else if err != nil {
		return err
	}
	defer unlock()

	access, env, err := m.readAccess()
	if err != nil {
		return err
	}
	access, err = change(access, env)
	if err != nil {
		if refusal := m.checkReload(env); refusal != nil { // a person who is missing may still have access
			return fmt.Errorf("according to the file, %w\nBut %w", err, refusal)
		}
		return err
	}
	if err := m.replace(m.path(env[config.EnvAccess]), access.Bytes()); err != nil {
		return err
	}
	if err := m.checkReload(env); err != nil {
		return fmt.Errorf("%w: %w", ErrNotInForce, err)
	}
	return nil
}

// checkReload returns why a relay with these variables would not reload its access file.
// A wrong setting or token file is no reason, because a running relay keeps the previous one.
func (m Machine) checkReload(env map[string]string) error {
	cfg := m.accessConfig(env)
	tokens, _ := cfg.Tokens()
	err := cmp.Or(m.checkReadable(env[config.EnvAccess]), cfg.CheckAccessFile(tokens))
	if err != nil {
		return fmt.Errorf("the relay refuses the access file and keeps its previous grants: %w", err)
	}
	return nil
}

// accessConfig returns the configuration with which to check the machine's token file and access file.
func (m Machine) accessConfig(env map[string]string) config.Config {
	cfg, _ := config.FromMap(withListeners(env))
	cfg.AccessFile = m.path(env[config.EnvAccess])
	if cfg.TokenFile != "" {
		cfg.TokenFile = m.path(cfg.TokenFile)
	}
	return cfg
}

// withListeners adds the addresses that the packaged units give the relay, which decide
// whether it is public. sluice-tls.socket listens on every interface.
func withListeners(env map[string]string) map[string]string {
	all := map[string]string{"AEP_HOST": "127.0.0.1"}
	if env[config.EnvTLSCert] != "" {
		all[config.EnvTLSHost] = "0.0.0.0"
	}
	maps.Copy(all, env)
	return all
}

// checkReadable fails if the machine has the relay's user, and that user cannot read the
// access file or a key file that it names.
func (m Machine) checkReadable(name string) error {
	relay, hasGroup := m.serviceUser()
	if !hasGroup || relay.user < 0 {
		return nil
	}
	info, err := os.Stat(m.path(name))
	if err != nil {
		return err
	}
	if _, err := m.checkPermission(relay, name, info); err != nil {
		return err
	}
	access, err := auth.ReadAccessFile(m.path(name))
	if err != nil {
		return err
	}
	for _, issuer := range access.Issuers {
		keys := issuer.KeyFile()
		if keys == "" {
			continue
		}
		if !path.IsAbs(keys) {
			keys = path.Join(path.Dir(name), keys)
		}
		if _, _, err := m.reach(keys); err != nil {
			return fmt.Errorf("the keys in %q: %w", keys, err)
		}
	}
	return nil
}

// readAccess returns the access file, and the relay's variables, which name it.
func (m Machine) readAccess() (access auth.AccessText, env map[string]string, _ error) {
	team, err := m.variables(teamFile)
	if err != nil {
		return access, nil, err
	}
	own, err := m.variables(ownFile)
	if err != nil {
		return access, nil, err
	}
	env = environment(team, own)
	if env[config.EnvAccess] == "" {
		return access, nil, m.notSetUp()
	}
	path := m.path(env[config.EnvAccess])
	text, err := watch.Read(path)
	if err != nil {
		return access, nil, &auth.TokenFileError{Path: path, Err: err}
	}
	access, err = auth.ParseAccessText(path, text)
	return access, env, err
}

func (m Machine) notSetUp() error {
	return fmt.Errorf("the settings in %q name no access file; first run: sluice init --domain NAME", m.path(configDir))
}

// replace gives a file new contents. It keeps owner, mode and symbolic links.
func (m Machine) replace(path string, text []byte) error {
	root, err := resolve(m.Root)
	if err != nil {
		return err
	}
	target, err := resolve(path)
	if err != nil {
		return err
	}
	if inside, err := filepath.Rel(root, target); err != nil || !filepath.IsLocal(inside) {
		return fmt.Errorf("%q leads to %q, which is outside %q", path, target, m.Root)
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}
	return put(target, text, info.Mode(), func(f *os.File) error { return platform.CopyOwner(f, info) })
}

func resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}
