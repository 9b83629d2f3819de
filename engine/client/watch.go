package client

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// rowAttributes are what the filter of a watch can test (R1122).
var rowAttributes = []string{"state", "agent", "project", "host", "person"}

const errCannotWatch = unsupportedError("this relay cannot watch sessions")

// lostConnection is the Outdated of an outage.
const lostConnection = "the connection to the relay is lost"

// WatchOptions selects what [Client.Watch] reads.
type WatchOptions struct {
	// Filter has a string, or a list of strings, for any of "state", "agent", "project",
	// "host" and "person", such as {"state": "waiting"}. No string may be empty.
	// Nil selects all sessions.
	Filter map[string]any
}

// RowKey names a session's row. Fleet is empty if the relay names none.
type RowKey struct{ Fleet, Session string }

// Update is the state of a watch after a change. A row is the relay's JSON object, with
// members such as "session", "state" and "questions".
type Update struct {
	// Rows has all current rows. It is the watch's own map: do not modify it, and copy it
	// to use it after the loop's body has ended.
	Rows map[RowKey]json.RawMessage
	// Changed has the rows that are new or replaced since the last update, in no
	// particular order. After a snapshot, those are all.
	Changed []json.RawMessage
	// Removed has the rows of the last update that are gone, each in its last form.
	Removed []json.RawMessage
	// Outdated says why the rows may be old or missing. It is usually empty.
	Outdated string
}

// Watch yields the rows of the selected sessions, first all and then after each change.
// It starts to read when the loop does. An update has all that has arrived, so a slow loop
// skips states. If a reconnect fails, it yields the old rows once, with Outdated set. They
// stay until the relay's next snapshot is complete.
//
// It reconnects, fails and ends like [Client.Follow]. If the relay cannot watch,
// the error has [KindRefused] and the reason "unsupported".
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Update, error] {
	query, invalid := watchQuery(o.Filter) // at once, because the caller may change it (R4980)
	return func(yield func(Update, error) bool) {
		err := invalid
		if err == nil {
			err = c.read(ctx, newWatcher(query, yield))
		}
		if err != nil {
			yield(Update{}, err)
		}
	}
}

func watchQuery(filter map[string]any) (url.Values, error) {
	query := url.Values{"watch": {"1"}}
	for name, given := range filter {
		if !slices.Contains(rowAttributes, name) {
			return nil, usage("a watch cannot filter by %.100q, only by %s", name, strings.Join(rowAttributes, ", "))
		}
		query[name] = stringsOf(given)
		if len(query[name]) == 0 || slices.Contains(query[name], "") {
			return nil, usage("the filter's %s must be a non-empty string, or a list of one or more", name)
		}
	}
	return query, nil
}

// stringsOf returns a string or a list of strings as a list, and nil for anything else.
// It goes through JSON like the filter of Follow, so that the same types work.
func stringsOf(given any) (all []string) {
	var decoded any
	_ = json.Unmarshal(encode(given), &decoded) // nil after an error
	list, isList := decoded.([]any)
	if !isList {
		list = []any{decoded}
	}
	for _, element := range list {
		text, isString := element.(string)
		if !isString {
			return nil
		}
		all = append(all, text)
	}
	return all
}

// watcher is the state of one loop over Watch (R4760).
type watcher struct {
	query url.Values
	yield func(Update, error) bool

	rows     map[RowKey]json.RawMessage
	outdated string

	isCurrent bool // the rows are from a snapshot, and no outage is known
	hasWorked bool // this connection has completed a snapshot

	// Since the last update. The relay's rows and the caller's bound the map.
	touched   map[RowKey]change
	isRenewed bool // a snapshot has ended

	// Of an unfinished snapshot.
	coming         map[RowKey]json.RawMessage // nil if there is none
	comingOutdated string
}

// change is what a watch remembers of a row that was set or removed.
type change struct {
	wasYielded bool            // the last update had the row
	last       json.RawMessage // its last form, once it is removed
}

func newWatcher(query url.Values, yield func(Update, error) bool) *watcher {
	return &watcher{query: query, yield: yield, rows: map[RowKey]json.RawMessage{}, touched: map[RowKey]change{}}
}

func (w *watcher) request(ctx context.Context, r *relay, query url.Values) (*http.Response, error) {
	w.hasWorked = false
	maps.Copy(query, w.query)
	response, err := r.get(ctx, "/sessions", query, eventStream)
	e, isStatus := errors.AsType[*statusError](err)
	if isStatus && e.status == http.StatusOK && e.mediaType == "application/json" {
		return nil, errCannotWatch // it has ignored the parameter, and sent its list
	}
	return response, err
}

func (w *watcher) opens(_ http.Header, b block) (bool, error) {
	return b.name == "" && parseObject(b.data).text("type") == "snapshot", nil
}

func (w *watcher) deliver(b block) error {
	if b.name != "" {
		return nil
	}
	switch frame := parseObject(b.data); frame.text("type") {
	case "snapshot":
		w.coming = map[RowKey]json.RawMessage{}
		w.comingOutdated = frame.text("outdated")
	case "snapshot.end":
		w.endSnapshot()
	case "row":
		w.set(rowKeyOf(frame), json.RawMessage(frame))
	case "row.removed":
		w.remove(rowKeyOf(frame))
	}
	return nil
}

func rowKeyOf(frame value) RowKey { return RowKey{frame.text("fleet"), frame.text("session")} }

func (w *watcher) endSnapshot() {
	coming := w.coming
	if coming == nil {
		return
	}
	w.coming = nil
	for key := range w.rows {
		if coming[key] == nil {
			w.remove(key)
		}
	}
	for key, row := range coming {
		w.set(key, row)
	}
	w.outdated = w.comingOutdated
	w.isRenewed = true
	w.isCurrent = true
	w.hasWorked = true
}

func (w *watcher) set(key RowKey, row json.RawMessage) {
	if w.coming != nil {
		w.coming[key] = row
		return
	}
	w.touched[key] = change{wasYielded: w.wasYielded(key)}
	w.rows[key] = row
}

func (w *watcher) remove(key RowKey) {
	switch {
	case w.coming != nil:
		delete(w.coming, key)
		return
	case w.rows[key] == nil:
	case w.wasYielded(key):
		w.touched[key] = change{wasYielded: true, last: w.rows[key]}
	default:
		delete(w.touched, key)
	}
	delete(w.rows, key)
}

// wasYielded reports whether the last update had a row.
func (w *watcher) wasYielded(key RowKey) bool {
	if c, isTouched := w.touched[key]; isTouched {
		return c.wasYielded
	}
	return w.rows[key] != nil
}

// interrupted reports an outage at its first failed reconnect.
func (w *watcher) interrupted() error {
	if w.hasWorked || !w.isCurrent {
		return nil
	}
	w.isCurrent = false
	w.coming = nil
	w.outdated = lostConnection
	return w.yieldNews()
}

// hasNews is false while a snapshot is under way.
func (w *watcher) hasNews() bool { return w.coming == nil && (len(w.touched) > 0 || w.isRenewed) }

func (w *watcher) yieldNews() error {
	u := Update{Rows: w.rows, Outdated: w.outdated}
	for key, c := range w.touched {
		if c.last != nil {
			u.Removed = append(u.Removed, c.last)
		} else {
			u.Changed = append(u.Changed, w.rows[key])
		}
	}
	w.touched = map[RowKey]change{} // clearing would keep the size of a snapshot
	w.isRenewed = false
	if !w.yield(u, nil) {
		return errLeft
	}
	return nil
}
