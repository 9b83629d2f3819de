package config

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// Bounds of the firehose settings. A smaller frame could not hold a commit's
// fields; a longer interval is probably in the wrong unit.
const (
	minFrameBytes  = 1 << 10
	maxInterval    = 24 * time.Hour
	maxReserve     = 1 << 40
	maxUpstreams   = 1000
	maxServerBytes = 200
	maxTokenBytes  = 512
)

var (
	errServerField = errors.New("must be at most 200 printable ASCII characters")
	errToken       = errors.New("must be at most 512 visible ASCII characters")
	errNoProducer  = errors.New("needs " + EnvPublishToken + ": without it no producer can open the stream")
	errUpstreams   = errors.New("lists more than 1000 hosts (fixed limit)")
)

// firehose reads the firehose settings (its contract, section 1). The tokens
// are returned separately, so that printing the settings cannot leak them.
func (r *reader) firehose() (c firehoseserver.Settings, publish, admin Secret) {
	c = firehoseserver.DefaultSettings()
	millis := func(env string, value time.Duration) time.Duration {
		return r.millis(env, value, time.Millisecond, maxInterval)
	}
	c.ReplayFrames = r.number(EnvReplayFrames, c.ReplayFrames, 1, math.MaxInt32)
	c.ReplayBytes = r.bytes(EnvReplayBytes, c.ReplayBytes, 1)
	c.SyncInterval = millis(EnvSyncInterval, c.SyncInterval)
	mode, floor, err := firehoseserver.ParseFloor(strings.ToLower(r.text(EnvFirehoseFloor)))
	if err != nil {
		r.fail(EnvFirehoseFloor, err)
	}
	c.FloorMode, c.Floor = mode, floor
	c.Reserve = int64(r.number(EnvSeqReserve, int(c.Reserve), 1, maxReserve))
	c.MaxConsumers = r.number(EnvMaxConsumers, c.MaxConsumers, 1, math.MaxInt32)
	c.WriteTimeout = millis(EnvWriteTimeout, c.WriteTimeout)
	c.PingInterval = millis(EnvPing, c.PingInterval)
	c.MaxFrameBytes = int(r.size(EnvMaxFrameBytes, int64(c.MaxFrameBytes), minFrameBytes, firehose.MaxFrameBytes))
	c.Server = r.text(EnvServerHeader)
	if len(c.Server) > maxServerBytes || strings.ContainsFunc(c.Server, func(c rune) bool { return c < ' ' || c > '~' }) {
		r.fail(EnvServerHeader, errServerField)
	}
	c.Upstreams = r.upstreams(EnvUpstreams)
	c.PersistInterval = millis(EnvCursorPersist, c.PersistInterval)
	c.Verify = r.choice(EnvVerify, firehoseserver.VerifyStructure, firehoseserver.VerifyOff)
	c.FramesPerSecond = r.number(EnvFrameRate, 0, 0, limit.MaxRate)
	publish = r.bearer(EnvPublishToken)
	c.WaitForProducer = r.choice(EnvWaitForProducer, "0", "1") == "1"
	if c.WaitForProducer && publish.Reveal() == "" {
		r.fail(EnvWaitForProducer, errNoProducer)
	}
	return c, publish, r.bearer(EnvFirehoseAdmin)
}

// bearer reads a token that is valid in an Authorization header.
func (r *reader) bearer(env string) Secret {
	token := r.text(env)
	if len(token) > maxTokenBytes || strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		r.fail(env, errToken)
	}
	return NewSecret(token)
}

// upstreams reads a list of hosts and drops duplicates (F54).
func (r *reader) upstreams(env string) (list []string) {
	s := r.text(env)
	if s == "" {
		return nil
	}
	seen := map[string]bool{}
	for word := range strings.SplitSeq(s, ",") {
		word = strings.TrimSpace(word)
		host, _, err := upstream.ParseUpstream(word)
		if err != nil {
			r.fail(env, err)
			return nil
		}
		if !seen[host] {
			seen[host] = true
			list = append(list, word)
		}
	}
	if len(list) > maxUpstreams {
		r.fail(env, errUpstreams)
	}
	return list
}

// firehoseFloor returns the value of FIREHOSE_SEQ_FLOOR.
func firehoseFloor(c *Config) any {
	switch c.Firehose.FloorMode {
	case firehoseserver.FloorAuto:
		return "auto"
	case firehoseserver.FloorClock:
		return "clock"
	}
	return c.Firehose.Floor
}
