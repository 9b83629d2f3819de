package aepws

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aepws/aepwsserver"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const (
	envPath      = "AEPWS_PATH"
	envToken     = "AEPWS_TOKEN" // the name of the variable, not a token
	envAllowOpen = "AEPWS_ALLOW_OPEN"
)

// Bounds of the aepws settings; a larger value is probably in the wrong unit.
// The heartbeat's come from the contract (B36).
const (
	maxConnections     = 1 << 20
	maxRetentionEvents = 1 << 40
	minHeartbeat       = time.Second
	maxHeartbeat       = 5 * time.Minute
	maxAttempts        = 10
	maxMultiplier      = 1000
	maxExtraTypes      = 1000
)

var (
	errHeartbeat  = errors.New("must be 0, or from 1s to 5m; a bare number is in milliseconds")
	errMultiplier = errors.New("is not a decimal number from 1 to 1000")
	errExtraTypes = errors.New("lists more than 1000 types (fixed limit)")
)

// Module implements surface.Module, and holds the settings of the contract's
// section 1.
type Module struct {
	Settings aepwsserver.Settings
	Token    settings.Secret
}

// Name implements surface.Module.
func (*Module) Name() string { return name }

// Routes implements surface.Module.
func (m *Module) Routes() []surface.Route {
	return []surface.Route{{Path: m.Settings.Path, Label: "/aep", Reserves: m.Settings.Path, Grants: true}}
}

// Declare implements surface.Module.
func (m *Module) Declare(s *settings.Set) {
	m.Settings = aepwsserver.DefaultSettings()
	c := &m.Settings
	s.ListLast()
	s.Add(envPath, "/aep", settings.Text(&c.Path),
		"aepws: path of the WebSocket")
	s.Optional(envToken, "none", settings.Token(&m.Token),
		"aepws: bearer token for this surface; if unset, the relay's tokens apply")
	s.Add(envAllowOpen, "0", settings.Bit(&c.AllowOpen),
		"aepws: 1 lets anyone read and publish without a token, even if the relay has one or is bound beyond loopback")
	s.Add("AEPWS_MAX_MESSAGE_BYTES", "1MiB", settings.Size(&c.MaxMessageBytes, aepwsserver.MinMessageBytes, aepwsserver.MaxMessageBytes),
		"aepws: maximum size of a message, 1KiB to 4MiB; a larger one closes the connection with 1009")
	s.Add("AEPWS_HEARTBEAT_MS", "30s", settings.Millis(&c.Heartbeat, 0, maxHeartbeat).Checked(m.checkHeartbeat),
		"aepws: interval of pings and heartbeats, 1s to 5m, unless the client asks for another; 0 turns them off")
	s.Add("AEPWS_OPEN_TIMEOUT_MS", "10s", settings.Millis(&c.OpenTimeout, time.Millisecond, settings.MaxInterval),
		"aepws: time that a new connection has to open its session")
	s.Add("AEPWS_MAX_CONNECTIONS", "10000", settings.Int(&c.MaxConnections, 1, maxConnections),
		"aepws: maximum open connections; further ones get 503")
	s.Add("AEPWS_EVENTS_PER_SECOND", "0", settings.PerAddress(&c.EventsPerSecond, limit.MaxRate),
		"aepws: maximum published events per second per client address; 0 means no limit")
	s.Add("AEPWS_RETENTION_EVENTS", "1000000", settings.Int(&c.RetentionEvents, 1, maxRetentionEvents),
		"aepws: maximum events kept for replay")
	s.Add("AEPWS_RETENTION_MS", "24h", settings.Millis(&c.RetentionAge, time.Millisecond, settings.MaxAge),
		"aepws: maximum age of the events kept for replay")
	s.Add("AEPWS_RETENTION_BYTES", "1GiB", settings.Bytes(&c.RetentionBytes, 1),
		"aepws: maximum total size of the events kept for replay")
	s.Add("AEPWS_ACK_TIMEOUT_MS", "30s", settings.Millis(&c.AckTimeout, time.Millisecond, settings.MaxInterval),
		"aepws: time that a subscriber has to acknowledge an event")
	s.Add("AEPWS_MAX_ATTEMPTS", "3", settings.Int(&c.MaxAttempts, 1, maxAttempts),
		"aepws: delivery attempts before an event becomes a dead letter, 1 to 10")
	s.Add("AEPWS_BACKOFF_MS", "1s", settings.Millis(&c.Backoff, 0, settings.MaxInterval),
		"aepws: delay between the acknowledgement timeout and the first redelivery")
	s.Add("AEPWS_BACKOFF_MULTIPLIER", "2", multiplier(&c.BackoffMultiplier),
		"aepws: factor by which the redelivery delay grows with each attempt")
	s.Add("AEPWS_BACKOFF_MAX_MS", "30s", settings.Millis(&c.MaxBackoff, 0, settings.MaxInterval),
		"aepws: maximum redelivery delay")
	s.Add("AEPWS_STRICT_TYPES", "0", settings.Bit(&c.StrictTypes),
		"aepws: 1 accepts only registered event types")
	s.Optional("AEPWS_EXTRA_TYPES", "none", settings.List(&c.ExtraTypes, settings.Split).Checked(m.checkExtraTypes),
		"aepws: comma-separated event types to register besides the built-in ones")
	s.Add("AEPWS_FRAGMENTS", "accept", settings.Enum(&c.AcceptFragments, "accept refuse", true, false),
		"aepws: accept reassembles fragmented messages, which Chrome sends above 128KiB; refuse closes the connection")
}

// Check implements surface.Checker.
func (m *Module) Check(s *settings.Set, _ bool, others []surface.Route) {
	path := m.Settings.Path
	if err := aepwsserver.ValidatePath(path, surface.Reserved(others)...); err != nil {
		s.Fail(envPath, fmt.Errorf("%s %w", settings.Quote(path), err))
	}
	surface.WarnOfOverlap(s, envPath, path, others)
}

func (m *Module) checkHeartbeat(string) error {
	if d := m.Settings.Heartbeat; d > 0 && d < minHeartbeat {
		return errHeartbeat
	}
	return nil
}

// checkExtraTypes checks the list of domain types (B24).
func (m *Module) checkExtraTypes(string) error {
	if len(m.Settings.ExtraTypes) > maxExtraTypes {
		return errExtraTypes
	}
	return m.Settings.Validate()
}

// multiplier binds a decimal number with an optional fraction.
func multiplier(p *float64) settings.Value {
	return settings.Value{Format: func() string { return fmt.Sprint(*p) }, Parse: func(s string) error {
		f, err := strconv.ParseFloat(s, 64)
		if err != nil || strings.Trim(s, "0123456789.") != "" || f < 1 || f > maxMultiplier {
			return fmt.Errorf("%s %w", settings.Quote(s), errMultiplier)
		}
		*p = f
		return nil
	}}
}
