package config

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
)

// Names of the surfaces in SLUICE_SURFACES.
const (
	SurfaceAEP      = "aep"
	SurfaceAEPWS    = "aepws"
	SurfaceSync     = "sync"
	SurfaceFirehose = "firehose"
)

// surfaces lists all surfaces in printing order.
var surfaces = []string{SurfaceAEP, SurfaceAEPWS, SurfaceSync, SurfaceFirehose}

const defaultData = "sluice-data"

// reservedPaths are the paths of the other surfaces, which a base path of the
// sync relay must not overlap (S2).
var reservedPaths = []string{
	"/events", "/stream", "/socket", "/connections", "/healthz", "/.well-known",
	"/aep", "/xrpc", "/firehose", "/admin",
}

// Serves reports whether a surface is enabled. By default all are.
func (c Config) Serves(surface string) bool { return slices.Contains(c.Surfaces, surface) }

// surfaces reads the list of surfaces and drops duplicates.
func (r *reader) surfaces(env string) (list []string, named bool) {
	s := r.text(env)
	if s == "" {
		return slices.Clone(surfaces), false
	}
	on := map[string]bool{}
	for word := range strings.SplitSeq(s, ",") {
		word = strings.ToLower(strings.TrimSpace(word))
		if !slices.Contains(surfaces, word) {
			r.fail(env, choiceError(word, surfaces))
		}
		on[word] = true
	}
	for _, name := range surfaces {
		if on[name] {
			list = append(list, name)
		}
	}
	return list, true
}

// sync reads the sync settings (its contract, section 1). Base paths must avoid
// aepwsPath and reservedPaths.
//
// The tokens are returned separately, so that printing the settings cannot leak
// them.
func (r *reader) sync(aepwsPath string) (c syncserver.Config, admin, registration Secret) {
	c = syncserver.DefaultConfig()
	c.MaxOwnerBytes = r.bytes(EnvMaxOwnerBytes, c.MaxOwnerBytes, 1)
	c.MaxEventsPerPush = r.number(EnvMaxEventsPerPush, c.MaxEventsPerPush, 1, math.MaxInt)
	c.MaxEventBytes = int(r.size(EnvMaxEventBytes, int64(c.MaxEventBytes), 1, math.MaxInt))
	c.MaxBlobBytes = r.bytes(EnvMaxBlobBytes, c.MaxBlobBytes, 1)
	c.MaxEventsPerPull = r.number(EnvMaxEventsPerPull, c.MaxEventsPerPull, 1, math.MaxInt)
	// A low maximum also lowers the default page size.
	c.DefaultEventsPerPull = r.number(EnvDefaultPerPull, min(c.DefaultEventsPerPull, c.MaxEventsPerPull), 1, math.MaxInt)
	c.MaxPullBytes = r.bytes(EnvMaxPullBytes, c.MaxPullBytes, 1)
	c.MaxStreamsPerCompact = r.number(EnvMaxStreams, c.MaxStreamsPerCompact, 1, math.MaxInt)
	c.MaxTotalBytes = r.bytes(EnvMaxTotalBytes, c.MaxTotalBytes, 0)
	c.MaxOwners = r.number(EnvMaxOwners, c.MaxOwners, 0, math.MaxInt)
	c.WritesDisabled = r.choice(EnvWritesDisabled, "0", "1") == "1"
	c.CompactionInterval = r.millis(EnvCompaction, c.CompactionInterval, 0, math.MaxInt64)
	if s := r.text(EnvBasePaths); s != "" {
		for base := range strings.SplitSeq(s, ",") {
			c.BasePaths = append(c.BasePaths, strings.TrimSpace(base))
		}
	}
	if s := r.text(EnvSeqFloor); s != "" {
		c.SeqFloor = strings.ToLower(s)
	}
	c.Synchronous = strings.ToUpper(r.choice(EnvSynchronous, "full", "off", "normal", "extra"))
	c.AdminToken = r.text(EnvSyncAdmin)
	c.RegistrationToken = r.text(EnvRegistrationToken)
	modes := []string{syncserver.RegisterAnyone, syncserver.RegisterNobody, syncserver.RegisterToken}
	if c.RegistrationToken != "" {
		slices.Reverse(modes) // the first is the default
	}
	c.Registration = r.choice(EnvRegistration, modes...)
	c.RegistrationsPerHour = r.number(EnvRegistrationRate, 0, 0, limit.MaxRate)
	c.PushesPerMinute = r.number(EnvPushRate, 0, 0, limit.MaxRate)
	c.UploadsPerMinute = r.number(EnvUploadRate, 0, 0, limit.MaxRate)
	if bad, ok := errors.AsType[*syncserver.SettingError](c.Validate(append(slices.Clone(reservedPaths), aepwsPath)...)); ok {
		r.fail(bad.Name, errors.New(bad.Reason))
	}
	admin, registration = NewSecret(c.AdminToken), NewSecret(c.RegistrationToken)
	c.AdminToken, c.RegistrationToken = "", ""
	return c, admin, registration
}
