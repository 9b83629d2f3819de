package client

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// maxRememberedEvents is more than a publisher resends after a reconnect.
const maxRememberedEvents = 16_384

// FollowOptions selects what [Client.Follow] reads.
type FollowOptions struct {
	// Filter has a value, or a list of values, for each attribute to test, such as
	// {"type": "attention.*"}. Nil selects all events.
	Filter map[string]any
	// Cursor is "now", the default; "start"; or the Cursor of an earlier Item.
	Cursor string
	// Last begins with up to that many recent events, at most 10,000, of the one session
	// that Filter names. A Cursor wins over it.
	Last int
	// Fleet is that of the one session that Filter names, such as "default". Only its
	// events are yielded, recent and live. It needs ShowFleet.
	Fleet string
	// Delay is how long the relay may hold routine events to send them together.
	// Zero is the relay's default, and a negative value asks for none.
	Delay time.Duration
	// ShowFleet sets [Item.Fleet], for a token that reads several fleets. If the relay
	// cannot do that, the error has [KindRefused] and the reason "unsupported".
	ShowFleet bool
	// Compress lets the relay compress events, which saves its time when many readers
	// have the same filter. Their sizes on the network then depend on their content.
	Compress bool
}

// Item is an event, or a gap at which events may be missing.
type Item struct {
	Event  *Event // nil for a gap
	Fleet  string // of the event, with [FollowOptions.ShowFleet]; no publisher can forge it
	Gap    string // the reason, such as "trimmed"
	Cursor string // resumes right after this item; of the recent events, only the last has one
}

// Follow yields the selected events once and in order, also over a restart of the
// relay. It starts to read when the loop does, and reads only as fast as the loop
// runs.
//
// An error is the last pair. It has [KindUnreachable] only if no stream opens within
// [Options.Timeout] of the start; later outages are waited out. A token from a function
// or a file may be refused for as long. Close ends the loop without an error.
func (c *Client) Follow(ctx context.Context, o FollowOptions) iter.Seq2[Item, error] {
	query := url.Values{}
	invalid := setFilter(query, o.Filter) // at once, because the caller may change it (R4980)
	return func(yield func(Item, error) bool) {
		if invalid != nil {
			yield(Item{}, invalid)
			return
		}
		f := &follower{
			query: maps.Clone(query), cursor: cmp.Or(o.Cursor, "now"), showFleet: o.ShowFleet, onlyFleet: o.Fleet,
			seen: memory[struct{}]{limit: maxRememberedEvents}, yield: yield,
		}
		if err := f.run(ctx, c, o); err != nil {
			yield(Item{}, err)
		}
	}
}

// follower is the state of one loop over Follow (R2763).
type follower struct {
	query     url.Values
	cursor    string
	showFleet bool
	onlyFleet string // or "" for any
	hasFleets bool   // the relay names them on this stream
	pageFleet string // of the recent events, if any were read
	seen      memory[struct{}]
	yield     func(Item, error) bool
}

const errNoFleets = unsupportedError("this relay cannot name each event's fleet")

func (f *follower) run(ctx context.Context, c *Client, o FollowOptions) error {
	session := onlySession(f.query.Get("filter"))
	if o.Fleet != "" && (!o.ShowFleet || session == "") {
		return usage("Fleet needs ShowFleet, and a filter that names one session")
	}
	if o.Last != 0 {
		isOver, err := f.beginWithRecent(ctx, c, session, o)
		if isOver || err != nil {
			return err
		}
	}
	if o.Delay != 0 {
		f.query.Set("delay", strconv.FormatInt(max(o.Delay.Milliseconds(), 0), 10)+"ms")
	}
	f.query.Set("show_fleet", "auto")
	if o.ShowFleet {
		f.query.Set("show_fleet", "1")
	}
	if o.Compress {
		f.query.Set("compress", "1")
	}
	return c.read(ctx, f)
}

func setFilter(query url.Values, filter map[string]any) error {
	if len(filter) == 0 {
		return nil
	}
	text, err := marshal(filter)
	query.Set("filter", string(text))
	return err
}

// filterRefusal returns the error for a request that failed for its filter, or else nil.
func (r *relay) filterRefusal(err error) error {
	if refusal := r.verdict(err); refusal != nil && refusal.status == http.StatusBadRequest {
		return failure(KindRefused, "invalid-filter", "the relay refuses the filter: %s", refusal.detail)
	}
	return nil
}

func (f *follower) request(ctx context.Context, r *relay, query url.Values) (*http.Response, error) {
	maps.Copy(query, f.query)
	query.Set("cursor", f.cursor)
	return r.get(ctx, "/stream", query, eventStream)
}

func (f *follower) opens(header http.Header, b block) (bool, error) {
	f.hasFleets = header.Get("Sluice-Show-Fleet") == "1"
	switch {
	case b.id == "" && b.data == nil: // a refusal, also a proxy's, has only a retry
		return false, nil
	case f.showFleet && !f.hasFleets:
		return false, errNoFleets // it would pass on what publishers claim (R2808)
	}
	return true, nil
}

func (f *follower) deliver(b block) error {
	f.cursor = cmp.Or(b.id, f.cursor)
	item := Item{Cursor: f.cursor}
	switch data := parseObject(b.data); {
	case data == nil:
		return nil
	case b.name == "gap":
		item.Gap = cmp.Or(data.text("reason"), "unknown")
	case b.name == "":
		fleet := ""
		if f.hasFleets {
			fleet = data.text("sluicefleet")
		}
		if f.onlyFleet != "" && fleet != f.onlyFleet {
			return nil
		}
		if f.showFleet {
			item.Fleet = fleet
		} else if fleet != "" {
			data = withoutFleet(data)
		}
		item.Event = new(eventOf(data))
		if f.isRepeat(item.Event, fleet) {
			return nil
		}
	default:
		return nil
	}
	if !f.yield(item, nil) {
		return errLeft
	}
	return nil
}

// isRepeat remembers an event, and reports whether it has come before (R4871). fleet is ""
// unless the relay has named it.
func (f *follower) isRepeat(e *Event, fleet string) bool {
	identity := Event{Source: " " + strconv.Quote(e.Session) + e.Source, ID: e.ID}
	if _, cameUnnamed := f.seen.find(&identity); cameUnnamed {
		return true
	}
	if fleet == "" && f.pageFleet != "" { // a page names its fleet even if the stream does not
		if _, wasRecent := f.seen.find(&Event{Source: f.pageFleet + identity.Source, ID: e.ID}); wasRecent {
			return true
		}
	}
	identity.Source = fleet + identity.Source // no fleet has a space
	_, known := f.seen.remember(&identity, struct{}{})
	return known
}

// withoutFleet removes the member that the relay has added as the last (R2800).
func withoutFleet(event value) value {
	end := bytes.LastIndex(event, []byte(`,"sluicefleet":`))
	if end < 0 {
		return event
	}
	rest := parseObject(append(slices.Clip(event[:end]), '}'))
	if rest == nil { // the text was found within another member
		return event
	}
	return rest
}
