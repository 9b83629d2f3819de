package firehose

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const envPublishToken = "FIREHOSE_PUBLISH_TOKEN" // the name of the variable, not a token

const envReplayBytes = "FIREHOSE_REPLAY_BYTES"

// Bounds of the firehose settings. A smaller frame could not hold a commit's
// fields.
const (
	minFrameBytes  = 1 << 10
	maxReserve     = 1 << 40
	maxUpstreams   = 1000
	maxServerBytes = 200
	maxTokenBytes  = 512
)

var (
	errServerField = errors.New("must be at most 200 printable ASCII characters")
	errToken       = errors.New("must be at most 512 visible ASCII characters")
	errNoProducer  = errors.New("needs " + envPublishToken + ": without it no producer can open the stream")
	errUpstreams   = errors.New("lists more than 1000 hosts (fixed limit)")
)

// Module implements surface.Module, and holds the settings of the contract's
// section 1.
type Module struct {
	Settings firehoseserver.Settings
	// The publish and admin routes exist only if their tokens are set (F52, F70).
	PublishToken, AdminToken settings.Secret
}

// Name implements surface.Module.
func (*Module) Name() string { return name }

// Routes implements surface.Module.
func (*Module) Routes() []surface.Route { return firehoseserver.Routes() }

// Check implements surface.Checker. It fits the replay into the memory limit (R2792).
func (m *Module) Check(s *settings.Set, served bool, _ []surface.Route) {
	if !served || !s.Memory.Limited() {
		return
	}
	most := max(s.Memory.Buffers/2, s.Memory.Budget)
	s.Lower(envReplayBytes, m.Settings.ReplayBytes, most)
	// A slow consumer may double it.
	if m.Settings.ReplayBytes > s.Memory.Room/2 {
		s.WarnOfMemory(envReplayBytes, most)
	}
}

// Declare implements surface.Module.
func (m *Module) Declare(s *settings.Set) {
	m.Settings = firehoseserver.DefaultSettings()
	c := &m.Settings
	interval := func(p *time.Duration) settings.Value {
		return settings.Millis(p, time.Millisecond, settings.MaxInterval)
	}
	s.Add("FIREHOSE_REPLAY_FRAMES", "65536", settings.Int(&c.ReplayFrames, 1, math.MaxInt32),
		"firehose: frames kept for replay; up to twice as many while a slow consumer needs them")
	s.Add(envReplayBytes, "128MiB", settings.Bytes(&c.ReplayBytes, 1),
		"firehose: total size of the frames kept for replay; up to twice as much while a slow consumer needs them")
	s.Add("FIREHOSE_SYNC_INTERVAL_MS", "100ms", interval(&c.SyncInterval),
		"firehose: has no effect, because this program has no in-process producer whose log it could sync")
	s.Add("FIREHOSE_SEQ_FLOOR", "clock", settings.Value{Parse: m.parseFloor, Format: m.formatFloor},
		"firehose: where frame numbers start: clock, auto (a new relay counts from 1) or a number")
	s.Add("FIREHOSE_SEQ_RESERVE", "65536", settings.Int(&c.Reserve, 1, maxReserve),
		"firehose: sequence numbers reserved per durable write")
	s.Add("FIREHOSE_MAX_CONSUMERS", "1000", settings.Int(&c.MaxConsumers, 1, math.MaxInt32),
		"firehose: maximum connected consumers; further ones get 429")
	s.Add("FIREHOSE_WRITE_TIMEOUT_MS", "30s", interval(&c.WriteTimeout),
		"firehose: disconnect a consumer that reads none of its pending frames for this long")
	s.Add("FIREHOSE_PING_MS", "30s", interval(&c.PingInterval),
		"firehose: send a ping after this long without a write; two unanswered pings end the connection")
	s.Add("FIREHOSE_MAX_FRAME_BYTES", "5MB", settings.Size(&c.MaxFrameBytes, minFrameBytes, firehose.MaxFrameBytes),
		"firehose: maximum size of a frame, received or sent")
	s.Optional("FIREHOSE_SERVER_HEADER", "automatic", settings.Text(&c.Server).Checked(ascii(' ', maxServerBytes, errServerField)),
		"firehose: value of the Server header; the default contains atproto-relay only if there are upstream hosts")
	bearer := ascii('!', maxTokenBytes, errToken)
	s.Optional(envPublishToken, "none", settings.Token(&m.PublishToken).Checked(bearer),
		"firehose: bearer token that enables the producer's routes, such as POST /firehose/publish")
	s.Add("FIREHOSE_FRAMES_PER_SECOND", "0", settings.PerAddress(&c.FramesPerSecond, limit.MaxRate),
		"firehose: maximum published frames per second per client address; 0 means no limit")
	s.Optional("FIREHOSE_UPSTREAMS", "none", settings.List(&c.Upstreams, parseUpstreams),
		"firehose: comma-separated upstream hosts to follow: host, wss://host or ws://localhost:port")
	s.Add("FIREHOSE_CURSOR_PERSIST_MS", "4s", interval(&c.PersistInterval),
		"firehose: time between saves of upstream cursors and revisions")
	s.Add("FIREHOSE_VERIFY", "structure", settings.Choice(&c.Verify, firehoseserver.VerifyStructure, firehoseserver.VerifyOff),
		"firehose: structure checks the blocks of commits and drops upstream frames that consumers would reject; off does neither")
	s.Optional("FIREHOSE_ADMIN_TOKEN", "none", settings.Token(&m.AdminToken).Checked(bearer),
		"firehose: bearer token that enables the routes under /admin/firehose")
	s.Add("FIREHOSE_WAIT_FOR_PRODUCER", "0", settings.Bit(&c.WaitForProducer).Checked(m.checkProducer),
		"firehose: 1 refuses consumers until the producer calls POST /firehose/listening; needs FIREHOSE_PUBLISH_TOKEN")
}

// ascii returns a check for a header's value: at most maxBytes, from lowest to "~".
func ascii(lowest rune, maxBytes int, wrong error) func(string) error {
	return func(s string) error {
		if len(s) > maxBytes || strings.ContainsFunc(s, func(c rune) bool { return c < lowest || c > '~' }) {
			return wrong
		}
		return nil
	}
}

func (m *Module) checkProducer(string) error {
	if m.Settings.WaitForProducer && !m.PublishToken.IsSet() {
		return errNoProducer
	}
	return nil
}

// parseUpstreams reads a list of hosts and drops duplicates (F54).
func parseUpstreams(s string) (list []string, _ error) {
	seen := map[string]bool{}
	for word := range strings.SplitSeq(s, ",") {
		word = strings.TrimSpace(word)
		host, _, err := upstream.ParseUpstream(word)
		if err != nil {
			return nil, err
		}
		if !seen[host] {
			seen[host] = true
			list = append(list, word)
		}
	}
	if len(list) > maxUpstreams {
		return nil, errUpstreams
	}
	return list, nil
}

func (m *Module) parseFloor(s string) (err error) {
	m.Settings.FloorMode, m.Settings.Floor, err = firehoseserver.ParseFloor(strings.ToLower(s))
	return err
}

func (m *Module) formatFloor() string {
	switch m.Settings.FloorMode {
	case firehoseserver.FloorAuto:
		return "auto"
	case firehoseserver.FloorClock:
		return "clock"
	}
	return strconv.FormatInt(m.Settings.Floor, 10)
}
