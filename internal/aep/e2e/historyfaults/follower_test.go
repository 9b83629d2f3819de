package historyfaults

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/client"
)

// follower checks that each session arrives in order and without gaps. One
// goroutine uses it; any may read next.
type follower struct {
	*load
	name string
	next counts

	// Events from these numbers on were written after the subscription began, so
	// the first of them proves that the replay is over (R193).
	liveFrom [sessions]int64
	live     [][]event // for each connection
}

func (f *follower) positions() string {
	var list []string
	for session, next := range f.next.load() {
		list = append(list, fmt.Sprintf(`{"session":"%d","seq":%d}`, session, next-1))
	}
	return "[" + strings.Join(list, ",") + "]"
}

func (f *follower) subscribed() {
	f.liveFrom, f.live = f.written.load(), append(f.live, nil)
}

func (f *follower) receive(text []byte) {
	var m struct {
		event
		Type string
	}
	if json.Unmarshal(text, &m) != nil {
		return // the copy of a command, or a line cut off by a kill
	}
	switch m.Type {
	case "subscribed":
		f.subscribed()
	case "error":
		f.t.Logf("%s: %s", f.name, text)
	case "run.step.started":
		f.record(m.event)
	}
}

func (f *follower) record(e event) {
	next := f.next[e.Session].Load()
	if e.Seq > next {
		f.t.Errorf("%s: session %d lacks events %d to %d", f.name, e.Session, next, e.Seq-1)
	}
	f.next[e.Session].Store(max(next, e.Seq+1))
	if i := len(f.live) - 1; i >= 0 && (len(f.live[i]) > 0 || e.Seq >= f.liveFrom[e.Session]) {
		f.live[i] = append(f.live[i], e)
	}
}

func (f *follower) overSocket(ctx context.Context, relay *client.Relay) {
	converse(ctx, relay, f.receive, consumerHello, `{"type":"subscribe","id":"all","from":`+f.positions()+"}")
}

func (f *follower) overSSE(ctx context.Context, relay *client.Relay) {
	req, err := relay.StreamRequest(ctx, url.Values{"from": {f.positions()}})
	if err != nil {
		f.t.Error(err)
		return
	}
	req.Header.Del("Accept-Encoding")
	res, err := relay.HTTP.Do(req)
	if err != nil {
		return
	}
	defer res.Body.Close()
	f.subscribed()
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		if text, ok := bytes.CutPrefix(lines.Bytes(), []byte("data:")); ok {
			f.receive(text)
		}
	}
}

// tail follows as "sluice tail" and "sluice forward" do.
func (f *follower) tail(ctx context.Context, o follow.Options) {
	if err := follow.Follow(ctx, o, f); err != nil {
		f.t.Errorf("%s: %v", f.name, err)
	}
}

func (f *follower) Event(text []byte) error { f.receive(text); return nil }

func (f *follower) Flush() error { return nil }

func (f *follower) Notice(n follow.Notice) {
	if n.Kind == follow.Gap || n.Kind == follow.Restarted {
		f.t.Errorf("%s: %v", f.name, n)
	}
}

// checkOrder checks that all connections agree on which live event follows
// which, and returns the number of comparisons. It leaves out resent events,
// because a connection cannot tell which copy it got.
func (l *load) checkOrder(followers []*follower) (compared int) {
	after := map[event]event{}
	for _, f := range followers {
		for _, live := range f.live {
			live = slices.DeleteFunc(live, func(e event) bool { _, resent := l.resent.Load(e); return resent })
			for i := 1; i < len(live); i++ {
				if other, seen := after[live[i-1]]; seen {
					compared++
					if other != live[i] {
						l.t.Fatalf("after %v, %s got %v and another connection got %v", live[i-1], f.name, live[i], other)
					}
				}
				after[live[i-1]] = live[i]
			}
		}
	}
	return compared
}
