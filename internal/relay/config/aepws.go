package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// Bounds of the aepws settings; a larger value is probably in the wrong unit.
// The heartbeat's come from the contract (B36).
const (
	maxAEPWSConnections = 1 << 20
	maxRetentionEvents  = 1 << 40
	maxRetentionAge     = 10 * 365 * 24 * time.Hour
	minHeartbeat        = time.Second
	maxHeartbeat        = 5 * time.Minute
	maxAEPWSAttempts    = 10
	maxMultiplier       = 1000
	maxExtraTypes       = 1000
)

var (
	errHeartbeat  = errors.New("must be 0, or from 1s to 5m; a bare number is in milliseconds")
	errMultiplier = errors.New("is not a decimal number from 1 to 1000")
	errExtraTypes = errors.New("lists more than 1000 types (fixed limit)")
)

// ErrExposed means that aepws would be reachable beyond loopback without a
// token, and AEPWS_ALLOW_OPEN does not permit that.
var ErrExposed = errors.New("aepws needs a token beyond loopback: set this or AEP_TOKEN, bind loopback, or set AEPWS_ALLOW_OPEN=1")

// otherPaths belong to the other surfaces, so AEPWS_PATH must avoid them.
var otherPaths = []string{
	"/events", "/stream", "/socket", "/connections", "/healthz", "/readyz", "/.well-known",
	"/xrpc", "/firehose", "/admin", "/v1", "/health",
}

// aepws reads the aepws settings (its contract, section 1). The token is
// returned separately, so that printing the settings cannot leak it.
func (r *reader) aepws() (c aepwsserver.Settings, token Secret) {
	c = aepwsserver.DefaultSettings()
	if s := r.text(EnvAEPWSPath); s != "" {
		if err := aepwsserver.ValidatePath(s, otherPaths...); err != nil {
			r.fail(EnvAEPWSPath, fmt.Errorf("%s %w", quote(s), err))
		}
		c.Path = s
	}
	c.AllowOpen = r.choice(EnvAEPWSOpen, "0", "1") == "1"
	c.MaxMessageBytes = r.size(EnvAEPWSMessage, c.MaxMessageBytes, aepwsserver.MinMessageBytes, aepwsserver.MaxMessageBytes)
	c.Heartbeat = r.millis(EnvAEPWSHeartbeat, c.Heartbeat, 0, maxHeartbeat)
	if c.Heartbeat > 0 && c.Heartbeat < minHeartbeat {
		r.fail(EnvAEPWSHeartbeat, errHeartbeat)
	}
	c.OpenTimeout = r.millis(EnvAEPWSOpenTimeout, c.OpenTimeout, time.Millisecond, maxInterval)
	c.MaxConnections = r.number(EnvAEPWSConns, c.MaxConnections, 1, maxAEPWSConnections)
	c.EventsPerSecond = r.number(EnvAEPWSRate, 0, 0, limit.MaxRate)
	c.RetentionEvents = r.integer(EnvRetentionEvents, c.RetentionEvents, 1, maxRetentionEvents)
	c.RetentionAge = r.millis(EnvRetentionAge, c.RetentionAge, time.Millisecond, maxRetentionAge)
	c.RetentionBytes = r.bytes(EnvRetentionBytes, c.RetentionBytes, 1)
	c.AckTimeout = r.millis(EnvAckTimeout, c.AckTimeout, time.Millisecond, maxInterval)
	c.MaxAttempts = r.number(EnvMaxAttempts, c.MaxAttempts, 1, maxAEPWSAttempts)
	c.Backoff = r.millis(EnvBackoff, c.Backoff, 0, maxInterval)
	c.BackoffMultiplier = r.multiplier(EnvMultiplier, c.BackoffMultiplier)
	c.MaxBackoff = r.millis(EnvMaxBackoff, c.MaxBackoff, 0, maxInterval)
	c.StrictTypes = r.choice(EnvStrictTypes, "0", "1") == "1"
	c.ExtraTypes = r.extraTypes(EnvExtraTypes)
	c.AcceptFragments = r.choice(EnvFragments, "accept", "refuse") == "accept"
	return c, NewSecret(r.text(EnvAEPWSToken))
}

// multiplier reads a decimal number with an optional fraction.
func (r *reader) multiplier(env string, unset float64) float64 {
	s := r.text(env)
	if s == "" {
		return unset
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil || strings.Trim(s, "0123456789.") != "" || f < 1 || f > maxMultiplier {
		r.fail(env, fmt.Errorf("%s %w", quote(s), errMultiplier))
	}
	return f
}

// extraTypes reads a list of domain types (B24).
func (r *reader) extraTypes(env string) (list []string) {
	s := r.text(env)
	if s == "" {
		return nil
	}
	for word := range strings.SplitSeq(s, ",") {
		list = append(list, strings.TrimSpace(word))
	}
	if len(list) > maxExtraTypes {
		r.fail(env, errExtraTypes)
		return nil
	}
	c := aepwsserver.DefaultSettings()
	c.ExtraTypes = list
	if err := c.Validate(); err != nil {
		r.fail(env, err)
	}
	return list
}

// CheckAEPWS returns a [*VariableError] wrapping ErrExposed if aepws must not
// be served as configured.
func (c Config) CheckAEPWS() error {
	if c.AEPWSToken.IsSet() || c.HasToken() || c.Loopback() || c.AEPWS.AllowOpen {
		return nil
	}
	return &VariableError{Env: EnvAEPWSToken, Err: ErrExposed}
}
