package aepwsserver

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
)

// Settings has the settings of the contract's section 1, except the token.
// Fields without a variable are fixed at the contract's value.
type Settings struct {
	Path              string        // AEPWS_PATH (B1)
	AllowOpen         bool          // AEPWS_ALLOW_OPEN
	MaxMessageBytes   int64         // AEPWS_MAX_MESSAGE_BYTES (B14)
	Heartbeat         time.Duration // AEPWS_HEARTBEAT_MS (B36); 0 is none
	OpenTimeout       time.Duration // AEPWS_OPEN_TIMEOUT_MS (B40)
	MaxConnections    int           // AEPWS_MAX_CONNECTIONS (B9)
	EventsPerSecond   int           // AEPWS_EVENTS_PER_SECOND (B70), per address; 0 is no limit
	MaxSubscriptions  int           // per session
	RetentionEvents   int64         // AEPWS_RETENTION_EVENTS (B62)
	RetentionAge      time.Duration // AEPWS_RETENTION_MS
	RetentionBytes    int64         // AEPWS_RETENTION_BYTES
	SendQueueEvents   int           // backlog limit of a best_effort subscription (B60)
	WriteTimeout      time.Duration // how long a socket may accept no output
	AckTimeout        time.Duration // AEPWS_ACK_TIMEOUT_MS (B58)
	MaxAttempts       int           // AEPWS_MAX_ATTEMPTS
	Backoff           time.Duration // AEPWS_BACKOFF_MS
	BackoffMultiplier float64       // AEPWS_BACKOFF_MULTIPLIER
	MaxBackoff        time.Duration // AEPWS_BACKOFF_MAX_MS
	MaxUnacked        int           // per session (B60)
	StrictTypes       bool          // AEPWS_STRICT_TYPES (B24)
	ExtraTypes        []string      // AEPWS_EXTRA_TYPES, for StrictTypes
	AcceptFragments   bool          // AEPWS_FRAGMENTS (B12)
}

// DefaultSettings returns the contract's defaults.
func DefaultSettings() Settings {
	return Settings{
		Path:            "/aep",
		MaxMessageBytes: 1 << 20,
		Heartbeat:       30 * time.Second, OpenTimeout: 10 * time.Second,
		MaxConnections: 10_000, MaxSubscriptions: 64,
		RetentionEvents: 1_000_000, RetentionAge: 24 * time.Hour, RetentionBytes: 1 << 30,
		SendQueueEvents: 1024, WriteTimeout: 10 * time.Second,
		AckTimeout: 30 * time.Second, MaxAttempts: 3,
		Backoff: time.Second, BackoffMultiplier: 2, MaxBackoff: 30 * time.Second,
		MaxUnacked: 1000, AcceptFragments: true,
	}
}

// Range of the message limit. A larger message would not fit a peer's output
// queue, and an envelope would not fit a smaller limit.
const (
	MinMessageBytes = 1 << 10
	MaxMessageBytes = 4 << 20
)

// Errors of ValidatePath.
var (
	errPath       = errors.New("must start with / and have at most 200 visible ASCII characters, without ? or #")
	errPathOwners = errors.New("is used by another surface")
)

// ValidatePath checks the surface's path, which must not equal or lie below
// others, the paths of the other surfaces.
func ValidatePath(path string, others ...string) error {
	bad := func(c rune) bool { return c <= ' ' || c > '~' || c == '?' || c == '#' }
	if len(path) < 2 || len(path) > 200 || path[0] != '/' || strings.ContainsFunc(path, bad) {
		return errPath
	}
	for _, other := range others {
		if rest, ok := strings.CutPrefix(path, other); ok && (rest == "" || rest[0] == '/') {
			return fmt.Errorf("%w: %s", errPathOwners, other)
		}
	}
	return nil
}

// registry returns the accepted domain types, or nil for all (B24). An invalid
// extra type is an error.
func (s *Settings) registry() (*aepws.Registry, error) {
	r, bad := aepws.NewRegistry(s.ExtraTypes...)
	switch {
	case len(bad) > 0:
		return nil, fmt.Errorf("%q is not a valid domain event type", bad[0])
	case !s.StrictTypes:
		return nil, nil
	}
	return r, nil
}

// Validate checks the retry settings and the extra types.
func (s *Settings) Validate() error {
	if _, err := s.registry(); err != nil {
		return err
	}
	_, err := s.retryPlan()
	return err
}

func (s *Settings) retryPlan() (*retryPlan, error) {
	return newRetryPlan(retryPolicy{
		ackTimeout: s.AckTimeout, backoff: s.Backoff, multiplier: s.BackoffMultiplier,
		maxBackoff: s.MaxBackoff, attempts: s.MaxAttempts, unacked: s.MaxUnacked,
	})
}
