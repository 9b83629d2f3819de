package config

import (
	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/surface/settings"

	"github.com/sluice-relay/sluice/internal/auth"
)

// CheckAccess reads the token file and the access file, if set, and validates
// them together. The error is [settings.Refusals]. Loops must not call it.
func (c Config) CheckAccess() error {
	tokens, err := c.Tokens()
	if c.AccessFile == "" {
		return settings.Join(err)
	}
	return settings.Join(err, c.CheckAccessFile(tokens))
}

// CheckAccessFile returns why a relay with these plain tokens would refuse its access
// file, at a start or a reload. Loops must not call it.
func (c Config) CheckAccessFile(tokens []string) error {
	access, err := auth.ReadAccessFile(c.AccessFile)
	if err == nil {
		err = access.CheckTokens(c.AccessFile, c.Public())
	}
	if err == nil {
		_, err = auth.New().Load(tokens, access)
	}
	if err != nil {
		return &settings.VariableError{Env: EnvAccess, Err: err}
	}
	return nil
}

// Tokens returns AEP_TOKEN and the current contents of the token file, if set.
// The error is a [*settings.VariableError] wrapping an [*auth.TokenFileError]. It reads
// a file, so loops must not call it.
func (c Config) Tokens() ([]string, error) {
	var tokens []string
	if c.Token.IsSet() {
		tokens = append(tokens, c.Token.Reveal())
	}
	if c.TokenFile == "" {
		return tokens, nil
	}
	text, err := watch.Read(c.TokenFile)
	if err != nil {
		return nil, &settings.VariableError{Env: settings.EnvTokenFile, Err: &auth.TokenFileError{Path: c.TokenFile, Err: err}}
	}
	more, err := auth.ReadRelayTokens(c.TokenFile, text, c.Public())
	if err != nil {
		return nil, &settings.VariableError{Env: settings.EnvTokenFile, Err: err}
	}
	return append(tokens, more...), nil
}

// AccessDoubts returns the warnings that the relay would log about the token file
// and the access file, which [Config.CheckAccess] has passed. Loops must not call it.
func (c Config) AccessDoubts() (doubts []string) {
	if text, err := watch.Read(c.TokenFile); err == nil {
		doubts = auth.TokenDoubts(c.TokenFile, text)
	}
	if access, err := auth.ReadAccessFile(c.AccessFile); err == nil {
		doubts = append(doubts, access.Doubts(c.AccessFile)...)
		if c.FleetsTight(access) {
			doubts = append(doubts, FleetsTightWarning)
		}
	}
	return doubts
}

// BufferBound returns how many fleets an access file allows for, and how many
// bytes their replay buffers can hold together.
func (c Config) BufferBound(access *auth.Access) (fleets int, bytes int64) {
	return access.BufferBound(auth.BufferLimits{BufferEvents: c.BufferEvents, BufferBytes: c.BufferBytes})
}

// FleetsTightWarning is the warning for [Config.FleetsTight].
const FleetsTightWarning = "the replay buffers of all fleets together could fill the memory limit: " +
	"lower buffer_bytes under [fleet_defaults] or max_fleets in the access file, or raise GOMEMLIMIT and the container's limit"

// FleetsTight is [Config.MemoryTight] for all the fleets of an access file.
func (c Config) FleetsTight(access *auth.Access) bool {
	own, _ := c.fleetWants(access)
	cannotFit := c.Memory.Limited() && c.buffersCannotFit(own)
	if own > 0 && (cannotFit || c.exceedsMemory(own)) {
		return true
	}
	// The shared part always fits the memory limit, but Go's soft limit may be far lower.
	held, margin := c.FleetBytes(access)
	return held+margin > c.MemoryLimitBytes
}

// FleetBytes returns how many bytes the replay buffers of an access file's fleets can really
// hold, and how many more they leave to the collector, although they would fill them (R2792).
func (c Config) FleetBytes(access *auth.Access) (held, margin int64) {
	own, wanted := c.fleetWants(access)
	shared := min(wanted, c.Memory.Replay())
	return own + shared, min(wanted-shared, c.Memory.Margin)
}

// fleetWants sums up the sizes of the fleets' replay buffers. wanted is for the fleets that
// share a part of the memory limit (R2793), and own for all others.
func (c Config) fleetWants(access *auth.Access) (own, wanted int64) {
	sumWith := func(relayBytes int64) int64 {
		_, bytes := access.BufferBound(auth.BufferLimits{BufferEvents: c.BufferEvents, BufferBytes: relayBytes})
		return bytes
	}
	if !c.Memory.Limited() || c.OwnBufferBytes {
		return sumWith(c.BufferBytes), 0
	}
	own = sumWith(0)
	if !c.Serves("aep") {
		return own, 0
	}
	// A fleet's default size comes from the setting before the limit has lowered it.
	return own, sumWith(c.WantedBufferBytes) - own
}
