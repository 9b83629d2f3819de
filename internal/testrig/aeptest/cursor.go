package aeptest

import (
	"encoding/json"
	"strings"
)

// Item is a block or frame that a reader with a cursor gets.
type Item struct {
	Type, ID, Reason, Cursor string
	Text                     string // the whole item
}

// IsEvent reports whether the item is an event, rather than a notice or a heartbeat.
func (it Item) IsEvent() bool { return strings.Contains(it.Type, ".") && it.ID != "" }

// CursorClient reads from a cursor, on an unchunked stream or a WebSocket.
type CursorClient struct {
	*Wire
	IsSocket bool
	Cursor   string // the last one
}

// CursorStream opens an unchunked stream under a grant, and reads its head.
func (r *Rig) CursorStream(name, query string, headers ...string) *CursorClient {
	w := r.Dial()
	w.Send("GET /stream?access_token=t-" + name + "&" + query + " HTTP/1.0\r\nHost: x\r\n" + strings.Join(append(headers, ""), "\r\n") + "\r\n")
	r.Settle()
	head, _, _ := strings.Cut(string(w.Received()), "\r\n\r\n")
	w.read = len(head) + len("\r\n\r\n")
	if !strings.Contains(head, " 200 ") {
		r.T.Fatalf("%s answered %q", query, w.Received())
	}
	return &CursorClient{Wire: w}
}

// CursorSocket opens a socket under a grant, and subscribes with further JSON members.
func (r *Rig) CursorSocket(name, members string) *CursorClient {
	w := r.JoinAs(name)
	w.Say(`{"type":"subscribe","id":"q",` + members + `}`)
	r.Settle()
	return &CursorClient{Wire: w, IsSocket: true}
}

// Items returns the whole items that have arrived since the last call.
func (c *CursorClient) Items() (all []Item) {
	add := func(text, id string) {
		it := Item{Text: text, Cursor: id}
		_ = json.Unmarshal([]byte(WithoutPadding(text)), &it) // a ping has no members
		all = append(all, it)
		if it.Cursor != "" {
			c.Cursor = it.Cursor
		}
	}
	if c.IsSocket {
		for _, text := range c.Frames() {
			add(text, "")
		}
		return all
	}
	for rest := string(c.Received()[c.read:]); ; {
		block, after, ok := strings.Cut(rest, "\n\n")
		if !ok {
			return all
		}
		fields := map[string]string{}
		for line := range strings.SplitSeq(block, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			fields[name] = value
		}
		if name := fields["event"]; name != "" && name != "gap" {
			c.Rig.T.Errorf("R834: a named event: %q", block)
		}
		add(fields["data"], fields["id"])
		rest, c.read = after, c.read+len(block)+2
	}
}

// Want compares the new events, by id, and the gaps, by reason in brackets.
func (c *CursorClient) Want(what, want string) *CursorClient {
	c.Rig.T.Helper()
	c.Rig.Settle()
	var got []string
	for _, it := range c.Items() {
		if it.IsEvent() {
			got = append(got, it.ID)
		} else if it.Type == "gap" {
			got = append(got, "["+it.Reason+"]")
		}
	}
	if strings.Join(got, " ") != want {
		c.Rig.T.Errorf("%s:\n got %.400q\nwant %.400q", what, got, want)
	}
	return c
}
