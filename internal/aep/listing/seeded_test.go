package listing_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

type sessionList struct {
	Sessions []struct {
		Session   string
		Connected bool
	}
	More, Omitted bool
	Next          string
}

func getList(r *aeptest.Rig, query string) (list sessionList) {
	r.T.Helper()
	w := r.Ask("GET /sessions?" + query)
	defer w.Reset()
	r.SettleNow()
	if err := json.Unmarshal([]byte(w.WantResponse(" 200 ")), &list); err != nil {
		r.T.Fatal(query, err)
	}
	return list
}

// rowMirror has the sessions of a watch.
type rowMirror struct {
	*aeptest.Wire
	rows map[string]bool
}

func mirrorRows(r *aeptest.Rig, query string) rowMirror {
	w := r.Dial()
	w.Send("GET /sessions?watch=1&" + query + " HTTP/1.0\r\nHost: x\r\n\r\n")
	return rowMirror{w, map[string]bool{}}
}

func (m rowMirror) names() []string {
	for line := range strings.Lines(m.Text()) {
		data, isData := strings.CutPrefix(line, "data:")
		if !isData {
			continue
		}
		var frame struct{ Type, Session string }
		if err := json.Unmarshal([]byte(data), &frame); err != nil {
			m.Rig.T.Fatal(line, err)
		}
		switch frame.Type {
		case "snapshot":
			clear(m.rows)
		case "row":
			m.rows[frame.Session] = true
		case "row.removed":
			delete(m.rows, frame.Session)
		}
	}
	return slices.Sorted(maps.Keys(m.rows))
}

type randomReader struct {
	grant, own      naiveFilter
	query           string
	watch, snapshot rowMirror
}

// comparison holds one node against the model.
type comparison struct {
	model
	node    *aeptest.Rig
	readers []*randomReader
	claimed map[string]bool
}

func forEachSeed(t *testing.T, test func(*testing.T, *comparison)) {
	seeds := uint64(1)
	if os.Getenv("SLUICE_SLOW") != "" {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := model{rng: rand.New(rand.NewPCG(seed, 0)), sessions: map[string][]modelEvent{}}
			test(t, &comparison{model: m, claimed: map[string]bool{}})
		})
	}
}

// join gives a node new readers, who all watch. The first has no filter.
func (c *comparison) join(node *aeptest.Rig) {
	c.node, c.readers = node, nil
	count := 8
	if testing.Short() {
		count = 3
	}
	var specs []auth.GrantSpec
	for i := range count {
		r := &randomReader{grant: randomFilter(c.rng, i%3), own: randomFilter(c.rng, min(i/3, 1))}
		spec := auth.GrantSpec{Name: fmt.Sprint("reader", i), Fleet: "blue"}
		if len(r.grant) > 0 {
			spec.Filter = jsonOf(r.grant)
		}
		r.query = "access_token=" + spec.Name + "&filter=" + url.QueryEscape(jsonOf(r.own))
		specs = append(specs, spec)
		c.readers = append(c.readers, r)
	}
	aeptest.LoadObservers(node.T, node.Config.Auth, new(auth.Access), specs...)
	for _, r := range c.readers {
		r.watch = mirrorRows(node, r.query)
	}
}

// write stores batches of events, and one event of another fleet after each.
func (c *comparison) write(node *aeptest.Rig, batches int) {
	r := aeptest.PagingRig{Rig: node}
	for range batches {
		var events []string
		for range 50 {
			events = append(events, c.nextEvent())
		}
		r.Append(events...)
		r.Submit(history.Record{Fleet: "red", Session: aeptest.Parsed(r.T, events[0]).Session(), Text: []byte(events[0])})
		c.node.SettleNow()
	}
}

// erase deletes some sessions, which also causes a save.
func (c *comparison) erase() {
	var records []history.Record
	for range 20 {
		name := randomValue(c.rng, "session").(string)
		delete(c.sessions, name)
		records = append(records, history.Record{Kind: history.KindDelete, Fleet: "blue", Session: name})
	}
	aeptest.PagingRig{Rig: c.node}.Submit(records...)
}

// list returns the names on all pages, and checks their claims.
func (c *comparison) list(query string) (names []string, page sessionList) {
	for page.More = true; page.More; {
		page = getList(c.node, query+"&page="+page.Next)
		for _, s := range page.Sessions {
			names = append(names, s.Session)
			if s.Connected != c.claimed[s.Session] {
				c.node.T.Errorf("%s is connected: %t", s.Session, s.Connected)
			}
		}
	}
	return names, page
}

func (c *comparison) check() {
	t := c.node.T
	t.Helper()
	for _, r := range c.readers {
		r.snapshot = mirrorRows(c.node, r.query)
	}
	for range 3 {
		time.Sleep(time.Second)
		c.node.Pass(time.Second)
		c.node.Settle()
	}
	for _, r := range c.readers {
		same := func(what string, got, want []string) {
			t.Helper()
			if !slices.Equal(got, want) {
				t.Fatalf("%s for the grant %v and the filter %v has %d of %d:\n%v\nwant\n%v", what, r.grant, r.own, len(got), len(want), got, want)
			}
		}
		want := c.expect(c.node.Hub.StoredFleet("blue"), r.grant, r.own)
		same("the watch", r.watch.names(), want.rows)
		same("the snapshot", r.snapshot.names(), want.rows)
		r.snapshot.Reset()
		since, _ := c.list(fmt.Sprintf("%s&since=1999-01-01T00:00:00Z&limit=%d", r.query, 1+len(want.since)/(1+c.rng.IntN(5))))
		same("the list with since", since, want.since)
		plain, page := c.list(r.query)
		slices.Sort(plain)
		same("the plain list", plain, want.plain)
		if page.Omitted != want.omitted {
			t.Errorf("omitted is %t for the grant %v and the filter %v", page.Omitted, r.grant, r.own)
		}
	}
}

// Covers R846, R1125, R1602, R3240, R3241.
func TestListsAndWatchesAgreeWithANaiveFilterOnAFile(t *testing.T) {
	forEachSeed(t, func(t *testing.T, c *comparison) {
		aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
			catalog := func() {
				table := r.Hub.StoredFleet("blue").Summaries
				if dropped, _ := table.TrimTo(table.Bytes() / 3); dropped == 0 {
					t.Fatal("nothing has left memory")
				}
			}
			c.join(r.Rig)
			c.write(r.Rig, 30)
			catalog()
			c.check() // none is saved yet
			c.write(r.Rig, 6)
			catalog()
			c.erase()
			c.write(r.Rig, 2)
			c.check() // the indexes have obsolete entries
			r.Finish()
			r.Restart(t)
			c.join(r.Rig)
			catalog()
			c.write(r.Rig, 2)
			c.check() // the catalog's index comes from the file
		})
	})
}

// Covers R846, R1125, R3240, R3245.
func TestListsAndWatchesAgreeWithANaiveFilterInACluster(t *testing.T) {
	forEachSeed(t, func(t *testing.T, c *comparison) {
		aeptest.WithCluster(t, func(nodes *aeptest.Cluster) {
			c.join(nodes.A.Rig)
			for _, other := range []*aeptest.Node{nodes.B, nodes.C} {
				c.erase()
				c.write(other.Rig, 14)
				for range 40 {
					name := randomValue(c.rng, "session").(string)
					other.SocketWith("t-blue", aeptest.HelloClaiming("a", name))
					c.claimed[name] = true
				}
				c.check()
			}
		})
	})
}
