package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/surface/settings"

	"github.com/sluice-relay/sluice/profiles"
)

const (
	// GCOff is the GCPercent at which only the memory limit triggers collections.
	GCOff = -1
	// NoMemoryLimit is the MemoryLimitBytes of a process without a limit.
	NoMemoryLimit = math.MaxInt64
)

// ErrMemory means that GOMEMLIMIT is not a valid size.
var ErrMemory = errors.New("neither off nor an integer with an optional unit: B, KiB, MiB, GiB or TiB")

// FromPreset reports whether the value of a variable was given by the profile:
// neither the environment nor a flag set it.
func (c Config) FromPreset(env string) bool { return slices.Contains(c.Preset, env) }

// PacedGCPercent returns the GOGC that the relay may lower, or 0 if it is the operator's own.
func (c Config) PacedGCPercent() int {
	if c.ownGCPercent {
		return 0
	}
	return c.GCPercent
}

// MemoryTight reports whether full replay buffers and the live window alone
// would exceed the memory limit, making the collector run constantly. The relay
// warns of this at startup, unless the settings' warnings already name the buffers.
func (c Config) MemoryTight() bool {
	if c.Memory.Limited() && (!c.Serves("aep") || c.buffersCannotFit(c.BufferBytes)) {
		return false
	}
	return c.BufferEvents > 0 && c.exceedsMemory(c.BufferBytes)
}

func (c Config) exceedsMemory(bufferBytes int64) bool {
	return c.MemoryLimitBytes != NoMemoryLimit && bufferBytes > c.MemoryLimitBytes-c.WindowBytes()
}

// memoryUnits are the suffixes of GOMEMLIMIT, longest first.
var memoryUnits = []struct {
	suffix string
	bytes  int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40}, {"B", 1}, {"", 1}}

// parseMemoryLimit reads GOMEMLIMIT as the Go runtime does (package runtime,
// "Environment Variables").
func (c *Config) parseMemoryLimit(s string) error {
	for _, unit := range memoryUnits {
		digits, ok := strings.CutSuffix(s, unit.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(digits, 10, 63)
		switch {
		case errors.Is(err, strconv.ErrSyntax):
			return fmt.Errorf("%s is %w", settings.Quote(s), ErrMemory)
		case err != nil, int64(n) > math.MaxInt64/unit.bytes:
			return fmt.Errorf("%s is %w: at most %d bytes", settings.Quote(s), settings.ErrRange, int64(math.MaxInt64))
		case n == 0:
			return fmt.Errorf("%s is %w: at least 1 byte", settings.Quote(s), settings.ErrRange)
		}
		c.MemoryLimitBytes = int64(n) * unit.bytes
		break
	}
	return nil
}

// loadPreset makes the profile's values the defaults.
func loadPreset(s *settings.Set) {
	if name := s.Text(EnvProfile); name != "" {
		var err error
		if s.Preset, err = profiles.Lookup(name); err != nil {
			s.Fail(EnvProfile, fmt.Errorf("%s is %w", settings.Quote(name), err))
		}
	}
}

// Up returns the variables that "sluice up" gives its relay, except those that its
// flags choose.
func Up(accessFile, dataDir string) map[string]string {
	return map[string]string{
		"AEP_HOST": "127.0.0.1", "SLUICE_ADMIN": "off", "SLUICE_SURFACES": "aep", EnvAccess: accessFile,
		"SLUICE_HISTORY": "1GiB", "SLUICE_DATA": dataDir, "SLUICE_LOG_LEVEL": "warn",
	}
}
