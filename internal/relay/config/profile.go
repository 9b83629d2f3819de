package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/profiles"
)

const (
	// defaultGCPercent is the Go runtime's own value of GOGC.
	defaultGCPercent = 100
	// GCOff is the GCPercent at which only the memory limit triggers collections.
	GCOff = -1
	// NoMemoryLimit is the MemoryLimitBytes of a process without a limit.
	NoMemoryLimit = math.MaxInt64

	// minSendBuffer and maxSendBuffer bound SLUICE_SEND_BUFFER. A smaller buffer
	// would split every 16 KiB batch; a larger one only delays detecting slow
	// consumers.
	minSendBuffer = 16 << 10
	maxSendBuffer = 4 << 20
)

// ErrMemory means that GOMEMLIMIT is not a valid size.
var ErrMemory = errors.New("neither off nor an integer with an optional unit: B, KiB, MiB, GiB or TiB")

// FromPreset reports whether the value of a variable was given by the profile:
// neither the environment nor a flag set it.
func (c Config) FromPreset(env string) bool { return slices.Contains(c.Preset, env) }

// windowBytes is the fixed size of the live window.
const windowBytes = 64 << 20

// MemoryTight reports whether full replay buffers and the live window alone
// would exceed the memory limit, making the collector run constantly. The relay
// warns of this at startup.
func (c Config) MemoryTight() bool {
	return c.BufferEvents > 0 && c.exceedsMemory(c.BufferBytes)
}

func (c Config) exceedsMemory(bufferBytes int64) bool {
	return c.MemoryLimitBytes != NoMemoryLimit && bufferBytes > c.MemoryLimitBytes-windowBytes
}

// profile reads the name of a preset and loads its values as defaults.
func (r *reader) profile(env string) string {
	name := r.text(env)
	if name == "" {
		return ""
	}
	values, err := profiles.Lookup(name)
	if err != nil {
		r.fail(env, fmt.Errorf("%s is %w", quote(name), err))
	}
	r.preset = values
	return name
}

// gcPercent reads GOGC. An invalid value is an error, whereas the Go runtime
// treats it as 100.
func (r *reader) gcPercent(env string) int {
	if r.text(env) == gcOff {
		return GCOff
	}
	return r.number(env, defaultGCPercent, 1, math.MaxInt32)
}

// gcOff disables GOGC or GOMEMLIMIT.
const gcOff = "off"

// memoryUnits are the suffixes of GOMEMLIMIT, longest first.
var memoryUnits = []struct {
	suffix string
	bytes  int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40}, {"B", 1}, {"", 1}}

// memory reads GOMEMLIMIT as the Go runtime does (package runtime, "Environment
// Variables").
func (r *reader) memory(env string) int64 {
	s := r.text(env)
	if s == "" || s == gcOff {
		return NoMemoryLimit
	}
	for _, unit := range memoryUnits {
		digits, ok := strings.CutSuffix(s, unit.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(digits, 10, 63)
		switch {
		case errors.Is(err, strconv.ErrSyntax):
			r.fail(env, fmt.Errorf("%s is %w", quote(s), ErrMemory))
		case err != nil, int64(n) > math.MaxInt64/unit.bytes:
			r.fail(env, fmt.Errorf("%s is %w: at most %d bytes", quote(s), ErrRange, int64(math.MaxInt64)))
		case n == 0:
			r.fail(env, fmt.Errorf("%s is %w: at least 1 byte", quote(s), ErrRange))
		}
		return int64(n) * unit.bytes
	}
	return NoMemoryLimit // not reached: the empty suffix always matches
}
