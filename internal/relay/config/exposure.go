package config

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// Public reports whether other hosts are meant to reach the relay: it has an address
// that is not loopback, or a domain. Such a relay refuses short tokens (R4772).
func (c Config) Public() bool { return !c.Loopback() || len(c.TLS.Domains) > 0 }

// publicByDefault reports whether a listener without an address binds every interface (R13).
func (c Config) publicByDefault() bool { return c.HasToken() && !c.Token.IsShort() }

// checkExposure fails if other hosts could use the relay without a token, or with one
// that they can guess (R4771, R4772).
func (c Config) checkExposure(s *settings.Set) {
	if !c.HasToken() && !c.Loopback() && c.Serves("aep") && !c.AllowOpen {
		s.Fail(settings.EnvToken, errors.New("is empty or unset, and the address is not loopback, so anybody could read, publish and delete: "+
			"set a token, bind loopback, or take aep out of "+settings.EnvSurfaces+"; if something else guards the port, set "+envAllowOpen+"=1"))
	}
	for _, env := range s.ShortTokens() {
		switch {
		case len(c.TLS.Domains) > 0:
			s.Fail(env, fmt.Errorf("is shorter than %d characters, and %s makes the relay public; %s", auth.MinTokenLength, EnvDomain, newTokenAdvice))
		case c.Public():
			s.Fail(env, auth.ErrShort)
		}
	}
}

// checkNamedSurfaces fails if SLUICE_SURFACES names a surface that would not be served
// for lack of a token.
func (c Config) checkNamedSurfaces(s *settings.Set) {
	if !c.Named || c.HasToken() || c.Loopback() {
		return
	}
	for _, m := range c.Modules {
		if guarded, ok := m.(surface.Guarded); ok && c.Serves(m.Name()) {
			s.Err = settings.Join(s.Err, guarded.CheckExposed())
		}
	}
}

const newTokenAdvice = `make a new one with "openssl rand -hex 32"`

// ErrKeptOnLoopback follows the name of the token.
var ErrKeptOnLoopback = fmt.Errorf("is shorter than %d characters, so the relay listens only on loopback; to serve other hosts, %s",
	auth.MinTokenLength, newTokenAdvice)

// KeptOnLoopback reports whether a longer AEP_TOKEN would change an address (R4772).
func (c Config) KeptOnLoopback() bool {
	return c.Token.IsShort() && !slices.Equal(c.AllAddrs(), append(c.plainAddrs(true), c.tlsAddrs(true)...))
}

// CheckReach fails if the relay is [Config.KeptOnLoopback]. Such a relay starts, but
// it must not replace one that other hosts use (R1511).
func (c Config) CheckReach() error {
	if !c.KeptOnLoopback() {
		return nil
	}
	host := "AEP_HOST"
	if c.TLS.Enabled() {
		host = EnvTLSHost
	}
	return &settings.VariableError{Env: settings.EnvToken, Err: fmt.Errorf("%w; to stay on loopback, set %s=localhost", ErrKeptOnLoopback, host)}
}
