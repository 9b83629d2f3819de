package syncserver

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// SettingError reports an invalid setting.
type SettingError struct {
	Name   string // the environment variable
	Reason string
}

// Error implements error.
func (e *SettingError) Error() string { return e.Name + ": " + e.Reason }

// Config has the settings of the contract's section 1. The zero value means
// none, off or zero in each field, so start from DefaultConfig. Sizes are bytes.
type Config struct {
	MaxOwnerBytes        int64         // MAX_OWNER_BYTES: events and blobs of one owner
	MaxEventsPerPush     int           // MAX_EVENTS_PER_PUSH
	MaxEventBytes        int           // MAX_EVENT_BYTES: of the stored form
	MaxBlobBytes         int64         // MAX_BLOB_BYTES
	MaxEventsPerPull     int           // MAX_EVENTS_PER_PULL
	DefaultEventsPerPull int           // DEFAULT_EVENTS_PER_PULL
	MaxPullBytes         int64         // MAX_PULL_BYTES: a page ends past this (S36)
	MaxStreamsPerCompact int           // MAX_STREAMS_PER_COMPACT
	MaxTotalBytes        int64         // MAX_TOTAL_BYTES: of all owners, 0 for none
	MaxOwners            int           // MAX_OWNERS, 0 for none
	WritesDisabled       bool          // WRITES_DISABLED
	CompactionInterval   time.Duration // COMPACTION_INTERVAL_MS, 0 for off
	BasePaths            []string      // SYNC_BASE_PATHS
	SeqFloor             string        // SEQ_FLOOR: auto, clock or a number (S29)
	Synchronous          string        // SQLITE_SYNCHRONOUS
	AdminToken           string        // SYNC_ADMIN_TOKEN, empty for no admin route (S47)
	Registration         string        // SYNC_REGISTRATION: who may register an owner (S54)
	RegistrationToken    string        // SYNC_REGISTRATION_TOKEN
	RegistrationUnset    bool          // anyone may register only because nothing else is set (R1342)
	PushesPerMinute      int           // SYNC_PUSHES_PER_MINUTE: per address, 0 for no limit (S55)
	UploadsPerMinute     int           // SYNC_UPLOADS_PER_MINUTE, likewise
	RegistrationsPerHour int           // SYNC_REGISTRATIONS_PER_HOUR, likewise
}

// DefaultConfig returns the contract's defaults.
func DefaultConfig() Config {
	return Config{
		MaxOwnerBytes:        1 << 30,
		MaxEventsPerPush:     1000,
		MaxEventBytes:        256 << 10,
		MaxBlobBytes:         1<<20 + 1024,
		MaxEventsPerPull:     1000,
		DefaultEventsPerPull: 500,
		MaxPullBytes:         8 << 20,
		MaxStreamsPerCompact: 1000,
		MaxTotalBytes:        10 << 30,
		MaxOwners:            10_000,
		CompactionInterval:   6 * time.Hour,
		SeqFloor:             "clock",
		Synchronous:          "FULL",
		Registration:         RegisterAnyone,
	}
}

// MaxPushBytes returns the limit of a push body. It is large enough for a full
// batch of maximum-size events.
func (c *Config) MaxPushBytes() int64 {
	return int64(c.MaxEventsPerPush)*int64(c.MaxEventBytes) + 64<<10
}

// maxSizeBytes limits the memory size settings, so that their sums cannot
// overflow an int64.
const maxSizeBytes = 1 << 40

// Validate returns a *SettingError for the first invalid setting. reserved
// lists the paths of other surfaces, which a base path must not overlap (S2).
// Lower bounds and lists of choices are checked where the settings are read.
func (c *Config) Validate(reserved ...string) error {
	bad := func(name, format string, args ...any) error {
		return &SettingError{Name: name, Reason: fmt.Sprintf(format, args...)}
	}
	for _, n := range []struct {
		name       string
		value, max int64
	}{
		{"MAX_EVENTS_PER_PUSH", int64(c.MaxEventsPerPush), 1 << 20},
		{"MAX_EVENT_BYTES", int64(c.MaxEventBytes), 64 << 20},
		{"MAX_BLOB_BYTES", c.MaxBlobBytes, 64 << 20},
		{"MAX_EVENTS_PER_PULL", int64(c.MaxEventsPerPull), 1 << 20},
		{"MAX_PULL_BYTES", c.MaxPullBytes, 256 << 20},
		{"MAX_STREAMS_PER_COMPACT", int64(c.MaxStreamsPerCompact), 1 << 16},
	} {
		if n.value > n.max {
			return bad(n.name, "%d is out of range: at most %d", n.value, n.max)
		}
	}
	if c.DefaultEventsPerPull > c.MaxEventsPerPull {
		return bad("DEFAULT_EVENTS_PER_PULL", "must not exceed MAX_EVENTS_PER_PULL")
	}
	if c.MaxPushBytes() > maxSizeBytes {
		return bad("MAX_EVENTS_PER_PUSH", "multiplied by MAX_EVENT_BYTES must not exceed %d bytes", int64(maxSizeBytes))
	}
	if !validFloor(c.SeqFloor) {
		return bad("SEQ_FLOOR", "must be auto, clock or a number below 2^53")
	}
	if len(c.AdminToken) > 512 || !visible(c.AdminToken) {
		return bad("SYNC_ADMIN_TOKEN", "must be at most 512 visible ASCII characters")
	}
	for i, base := range c.BasePaths {
		if why := badBasePath(base, c.BasePaths[:i], reserved); why != "" {
			return bad("SYNC_BASE_PATHS", "%q is not a valid base path: %s", base, why)
		}
	}
	return c.validateRegistration()
}

// validFloor reports whether s is a value of SEQ_FLOOR (S29).
func validFloor(s string) bool {
	if s == "auto" || s == "clock" {
		return true
	}
	var n int64
	for _, c := range []byte(s) {
		if c < '0' || c > '9' || n >= 1<<53/10 {
			return false
		}
		n = n*10 + int64(c-'0')
	}
	return s != ""
}

func visible(s string) bool {
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return true
}

// badBasePath returns why base is not a valid base path, or "".
func badBasePath(base string, before, reserved []string) string {
	if len(base) < 2 || base[0] != '/' || base[len(base)-1] == '/' || strings.Contains(base, "//") {
		return "write it as /name, without a trailing slash"
	}
	if !visible(base) || strings.ContainsAny(base, "%?#\\\"<>^`{|}") {
		return "it contains characters that are not allowed in a path"
	}
	for _, own := range []string{"/v1", "/health"} {
		if overlaps(base, own) {
			return "it overlaps " + own
		}
	}
	if slices.Contains(before, base) {
		return "it is listed twice"
	}
	for _, other := range reserved {
		if overlaps(base, strings.TrimSuffix(other, "/")) {
			return "it overlaps " + other + " of another surface"
		}
	}
	return ""
}

// overlaps reports whether the paths are equal or one contains the other.
func overlaps(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/")
}

// StoreConfig returns the store's settings. The caller adds Path, and sets
// Notify to Surface.Notify.
func (c *Config) StoreConfig() syncstore.Config {
	out := syncstore.Config{
		OwnerBytes:         c.MaxOwnerBytes,
		TotalBytes:         c.MaxTotalBytes,
		Owners:             int64(c.MaxOwners),
		PullBytes:          c.MaxPullBytes,
		CompactionInterval: c.CompactionInterval,
		Synchronous:        c.Synchronous,
	}
	// Zero means unlimited in the contract, but the default in the store.
	out.TotalBytes = cmp.Or(out.TotalBytes, syncstore.Unlimited)
	out.Owners = cmp.Or(out.Owners, syncstore.Unlimited)
	out.CompactionInterval = cmp.Or(out.CompactionInterval, -1)
	switch c.SeqFloor {
	case "auto":
	case "", "clock":
		out.Floor.Mode = syncstore.FloorClock
	default:
		out.Floor.Mode = syncstore.FloorFixed
		out.Floor.Number, _ = strconv.ParseInt(c.SeqFloor, 10, 64) // checked by Validate
	}
	return out
}
