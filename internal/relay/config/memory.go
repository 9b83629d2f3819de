package config

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const (
	// minMemoryBytes catches a missing unit. The relay does not start in less.
	minMemoryBytes = 16 << 20
	// tightMemoryBytes is the limit below which even the lowest budgets do not fit.
	tightMemoryBytes = 128 << 20
	// fittedSendBuffer is the least to which SLUICE_SEND_BUFFER is lowered: the preset edge's.
	fittedSendBuffer = 64 << 10
	// sendBufferShare lets 1,000 stalled readers fill at most half of the limit.
	sendBufferShare = 4096
)

// WithContainerLimit returns a lookup in which limit is the default of SLUICE_MEMORY_LIMIT.
// limit comes from memory.ContainerLimit.
func WithContainerLimit(lookup func(string) (string, bool), limit int64) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := lookup(name)
		if name == EnvMemory && value == "" && limit > 0 {
			return units.FormatSize(max(limit, minMemoryBytes)), true
		}
		return value, ok
	}
}

// fitMemory makes the plan, and lowers the shared settings that nobody has set (R2791, R2792).
func (c *Config) fitMemory(s *settings.Set) {
	c.WantedBufferBytes = c.BufferBytes
	c.OwnSoftLimit = s.Explicit(EnvMemoryLimit)
	c.ownGCPercent = s.Explicit(EnvGCPercent)
	c.OwnBufferBytes = s.Explicit(EnvBufferBytes)
	c.OwnSendBuffer = s.Explicit(envSendBuffer)
	var soft int64
	if c.OwnSoftLimit && c.MemoryLimitBytes != NoMemoryLimit {
		soft = c.MemoryLimitBytes
	}
	c.Memory = memory.NewPlan(c.Memory.Limit, soft)
	s.Memory = c.Memory
	if !c.Memory.Limited() {
		return
	}
	p := c.Memory
	s.Lower(EnvMemoryLimit, c.MemoryLimitBytes, p.Room)
	if c.Serves("aep") {
		s.Lower(EnvBufferBytes, c.BufferBytes, p.Replay())
	}
	s.Lower(envSendBuffer, int64(c.SendBufferBytes), max(p.Limit/sendBufferShare/1024*1024, fittedSendBuffer))
	c.warnOfMemory(s)
}

// WindowBytes bounds the live window.
func (c Config) WindowBytes() int64 {
	if !c.Memory.Limited() {
		return surface.WindowBytes
	}
	return min(surface.WindowBytes, c.Memory.Window)
}

// warnOfMemory warns of what fitMemory may not lower (R2794).
func (c *Config) warnOfMemory(s *settings.Set) {
	p := c.Memory
	if p.Limit < tightMemoryBytes {
		s.Warn(fmt.Sprintf("the memory limit of %s is too small for a relay under load: raise it to 256MiB", units.FormatSize(p.Limit)))
	}
	if c.OwnSoftLimit && c.MemoryLimitBytes > p.Limit-p.Limit/16 {
		s.WarnOfMemory(EnvMemoryLimit, p.Room)
	}
	unbounded := c.BufferBytes == 0 && c.BufferEvents > 0
	if c.OwnBufferBytes && c.Serves("aep") && (unbounded || c.buffersCannotFit(c.BufferBytes)) {
		s.WarnOfMemory(EnvBufferBytes, p.Replay())
	}
	if int64(c.MaxConns) > p.Room/idleConnBytes {
		s.Warn(fmt.Sprintf("%s=%d cannot fit the memory limit of %s: the relay refuses connections earlier; lower it, or raise the limit",
			EnvMaxConns, c.MaxConns, units.FormatSize(p.Limit)))
	}
}

// idleConnBytes is an idle connection without TLS, in the relay and in the kernel.
const idleConnBytes = 6 << 10

// buffersCannotFit reports whether replay buffers of that size would make memory short, or
// starve the collector.
func (c Config) buffersCannotFit(bytes int64) bool {
	return c.BufferEvents > 0 && bytes > c.Memory.ReplayCeiling()
}

// MemoryNote says what the memory limit has lowered, or is "" without a limit (R2792).
func (c Config) MemoryNote() string {
	if !c.Memory.Limited() {
		return ""
	}
	lowered := slices.Clone(c.Lowered)
	if c.WindowBytes() < surface.WindowBytes {
		lowered = append(lowered, "the live window to "+units.FormatSize(c.WindowBytes()))
	}
	if c.Memory.Budget < surface.InputBytes {
		lowered = append(lowered, "each other budget to at most "+units.FormatSize(c.Memory.Budget))
	}
	note := "the memory limit is " + units.FormatSize(c.Memory.Limit)
	if len(lowered) > 0 {
		note += ", which lowers " + strings.Join(lowered, ", ")
	}
	return note
}

// SharedBuffersNote says what the replay buffers of all fleets get under the memory limit
// (R2793). It is "" without a limit, or without the aep surface.
func (c Config) SharedBuffersNote() string {
	switch {
	case !c.Memory.Limited() || !c.Serves("aep"):
		return ""
	case c.OwnBufferBytes:
		return EnvBufferBytes + " is set, so the memory limit does not bound the replay buffers of all fleets together"
	}
	return "the replay buffers of all fleets without their own buffer_bytes share at most " + units.FormatSize(c.Memory.Replay())
}

// bindMemory binds SLUICE_MEMORY_LIMIT.
func (c *Config) bindMemory() settings.Value {
	return orOff(&c.Memory.Limit, 0, settings.Size(&c.Memory.Limit, minMemoryBytes, math.MaxInt64).Parse)
}
