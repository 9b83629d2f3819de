package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
)

// maxLast is the most events that a page has (R60).
const maxLast = 10_000

// eventsPage is an answer of GET /sessions/events (R59, R671).
type eventsPage struct {
	Events        []json.RawMessage
	Cursor, Fleet string
	OtherFleets   []string `json:"other_fleets"`
}

func (p eventsPage) check() error {
	if p.Cursor == "" || p.Events == nil {
		return errors.New("its answer is not a list of events")
	}
	return nil
}

// beginWithRecent yields a session's last events, and moves the cursor behind them (R4900).
// It reports whether the loop has ended meanwhile.
//
// The stream goes on from the page's own cursor, so the page need not be fresh (R59).
func (f *follower) beginWithRecent(ctx context.Context, c *Client, session string, o FollowOptions) (isOver bool, err error) {
	switch {
	case o.Last < 0 || o.Last > maxLast:
		return true, usage("Last must be from 0 to %d", maxLast)
	case session == "":
		return true, usage("Last needs a filter that names one session")
	case o.Cursor != "":
		return false, nil
	case c.life.Err() != nil:
		return true, errClosed
	}
	query := maps.Clone(f.query) // it has only the filter so far
	query.Set("session", session)
	query.Set("last", strconv.Itoa(o.Last))
	if o.Fleet != "" {
		query.Set("fleet", o.Fleet)
	}
	page, err := awaitPage[eventsPage](ctx, c, "/sessions/events", query)
	if err != nil && c.life.Err() == nil {
		return true, err
	}
	if err != nil {
		return true, nil // Close ends a loop without an error
	}
	f.cursor = page.Cursor
	f.pageFleet = cmp.Or(o.Fleet, page.Fleet, "default")
	for _, item := range f.itemsOf(page) {
		if ctx.Err() != nil {
			return true, cancelled(ctx)
		}
		if c.life.Err() != nil || !f.yield(item, nil) {
			return true, nil
		}
	}
	return c.life.Err() != nil, nil
}

// onlySession returns the session of a filter that names exactly one, or else "".
func onlySession(filter string) string {
	text := parseObject([]byte(filter)).get("session")
	var names []string
	if json.Unmarshal(text, &names) == nil && len(names) == 1 {
		return names[0]
	}
	var name string
	_ = json.Unmarshal(text, &name) // anything but a string leaves it empty
	return name
}

// itemsOf returns a page's items. Only the last has a cursor, because none resumes within a page.
func (f *follower) itemsOf(page *eventsPage) []Item {
	var items []Item
	if len(page.OtherFleets) > 0 {
		items = append(items, Item{Gap: "other-fleets"})
	}
	for _, text := range page.Events {
		data := parseObject(text)
		if data == nil {
			continue
		}
		var item Item
		if f.showFleet {
			item.Fleet = f.pageFleet
			data = withFleet(data, f.pageFleet)
		}
		item.Event = new(eventOf(data))
		if !f.isRepeat(item.Event, f.pageFleet) {
			items = append(items, item)
		}
	}
	if len(items) > 0 {
		items[len(items)-1].Cursor = page.Cursor
	}
	return items
}

// withFleet adds the member that the relay adds on a stream (R2800).
func withFleet(event value, fleet string) value {
	text := slices.Concat(event[:len(event)-1], value(`,"sluicefleet":`), encode(fleet), value("}"))
	if named := parseObject(text); named != nil {
		return named
	}
	return event // it has no member
}
