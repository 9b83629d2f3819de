package follow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

const (
	// defaultMaxEventBytes is four times the default of AEP_MAX_BODY.
	defaultMaxEventBytes = 64 << 20
	// defaultRemember is how many events are remembered at least.
	defaultRemember = 100_000
	// defaultSilence is three heartbeats (R274, R330).
	defaultSilence = 75 * time.Second
)

// ErrOptions marks options that no relay could serve.
var ErrOptions = errors.New("bad option")

// Options say what to follow and from where. Immutable while Follow runs.
type Options struct {
	Relay *client.Relay
	// Socket selects WebSocket instead of SSE. Finite replays still use HTTP.
	Socket bool
	// Filter is a filter's JSON (section 9), "" for none.
	Filter string
	// Ceiling is the capture level not to exceed (section 10), "" for none.
	Ceiling string
	// Delay is how long routine events may wait (R1020), "" for the relay's default.
	Delay string
	// ShowFleet asks the relay to name each event's fleet. The Sink then gets only events
	// whose aep.AttrFleet the relay has written (R2805).
	ShowFleet bool
	// All, From, Cursor and Since say where to start, and exclude each other. With
	// none, only new events are delivered.
	//
	// All starts at the oldest event that the relay holds.
	All bool
	// From first replays the named sessions from the relay's buffers.
	From []aep.Position
	// Cursor starts after a cursor of the relay, or at "now" or "start" (R831).
	Cursor string
	// Since starts at an RFC 3339 time, or an age such as "2d", by the relay's time
	// of storing. For a relay without cursors, the events' own times decide.
	Since string
	// Once ends at the end of the replay; without a start it implies All.
	Once bool
	// State names a file that keeps the cursor between runs; "" for none. A cursor
	// in it takes the place of the start.
	State string
	// HoldSave, if set, is asked before each write of State.
	HoldSave client.SaveHold
	// SaveEach writes State after every event, for a slow sink whose output
	// should not be repeated.
	SaveEach bool
	// NotBefore, if set, limits All to what the relay has stored since then. Older
	// events in its buffers are skipped even if they are resent. State keeps the
	// first run's value, and starts anew when Filter changes.
	NotBefore time.Time

	// Bounds and times; zero stands for the default.
	MaxEventBytes int           // of an event's text; 64 MiB
	Remember      int           // events remembered at least; 100,000, not below 64
	Silence       time.Duration // read timeout, unless the relay confirms a short heartbeat; 75 s

	// pause waits between attempts. Tests override it.
	pause func(context.Context, time.Duration) error
}

// resolve checks the options and fills in what is not set.
func (o *Options) resolve() error {
	if _, err := aep.ParseFilter([]byte(o.Filter)); err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if _, err := aep.ParseCeilingQuery([]byte(o.Ceiling)); err != nil {
		return fmt.Errorf("%w: capture: %w", ErrOptions, err)
	}
	starts := 0
	for _, set := range []bool{o.All, len(o.From) > 0, o.Cursor != "", o.Since != ""} {
		if set {
			starts++
		}
	}
	if starts > 1 {
		return fmt.Errorf("%w: everything, positions, a cursor and a time exclude each other", ErrOptions)
	}
	if _, ok := units.ParseTime(o.Since, time.Now(), units.Ages{}); !ok && o.Since != "" {
		return fmt.Errorf("%w: %q is neither an RFC 3339 time nor an age such as 2d", ErrOptions, o.Since)
	}
	for _, p := range o.From {
		if p.Session == "" || p.Epoch < 0 || p.Seq < -1 {
			return fmt.Errorf("%w: position %q:%d:%d", ErrOptions, p.Session, p.Epoch, p.Seq)
		}
	}
	o.All = o.All || o.Since != "" || o.Cursor == cursorStart || (o.Once && len(o.From) == 0)
	o.MaxEventBytes = cmp.Or(o.MaxEventBytes, defaultMaxEventBytes)
	o.Remember = max(cmp.Or(o.Remember, defaultRemember), 64)
	o.Silence = cmp.Or(o.Silence, defaultSilence)
	if o.pause == nil {
		o.pause = client.Pause
	}
	return nil
}

// Selection is a filter as given by flags. An event must match every field that
// is set, and any one of its values.
type Selection struct {
	Sessions, Agents []string
	Types            []string // each may end in ".*" (R216)
	Severity         string   // minimum; "" for any
}

// Filter returns the filter's JSON, "" if nothing is selected.
func (s Selection) Filter() (string, error) {
	f := map[string]any{}
	for name, values := range map[string][]string{"session": s.Sessions, "agent": s.Agents, "type": s.Types} {
		if len(values) > 0 {
			f[name] = values
		}
	}
	if s.Severity != "" {
		if _, ok := aep.ParseSeverity(s.Severity); !ok {
			return "", fmt.Errorf("%w: severity %s is not one of debug, info, notice, warning, error, critical",
				ErrOptions, strconv.Quote(s.Severity))
		}
		f["severity"] = map[string]string{"gte": s.Severity}
	}
	if len(f) == 0 {
		return "", nil
	}
	text := encode(f)
	if _, err := aep.ParseFilter(text); err != nil {
		return "", fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return string(text), nil
}

// ParseSince reads "all" or "SESSION:EPOCH:SEQ", where the session may hold
// colons (R276).
func ParseSince(text string) (p aep.Position, all bool, err error) {
	if text == "all" {
		return p, true, nil
	}
	session, epoch, seq, ok := sse.ParseLastEventID([]byte(text))
	if !ok {
		return p, false, fmt.Errorf("%w: %s is neither all nor SESSION:EPOCH:SEQ, an age such as 2d, or an RFC 3339 time", ErrOptions, strconv.Quote(text))
	}
	return aep.Position{Session: session, Epoch: epoch, Seq: seq}, false, nil
}

// encode returns v as JSON without HTML escapes, or nil on error.
func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil {
		return nil
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
