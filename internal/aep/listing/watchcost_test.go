package listing_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Each user has one session, and some of them watch it.
const allUsers, watchingUsers = 600, 40

// watchOwnSessions has each watching user get a snapshot and a change of her row alone. USER
// stands for her name. It returns the tests made for the snapshots, and for the changes.
func watchOwnSessions(t *testing.T, grantFilter, query string) (snapshots, changes int64) {
	r := aeptest.NewRightsRig(t)
	specs := []auth.GrantSpec{{Name: "blue", Fleet: "blue", May: []string{"publish", "observe"}}}
	for i := range watchingUsers {
		user := fmt.Sprint("u", i)
		specs = append(specs, auth.GrantSpec{Name: user, Fleet: "blue", May: []string{"observe"}, Filter: strings.ReplaceAll(grantFilter, "USER", user)})
	}
	var access auth.Access
	for _, spec := range specs {
		if err := access.Add("t-"+spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Config.Auth.Load([]string{"t-plain"}, &access); err != nil {
		t.Fatal(err)
	}
	startRuns := func(seq uint64) {
		var events []string
		for i := range allUsers {
			user := fmt.Sprint("u", i)
			events = append(events, relaytest.Event{
				Session: user, Agent: user, Seq: seq, Type: "run.started", Run: fmt.Sprint("r", seq), Extra: fmt.Sprintf(`"app":"chat","user":%q`, user),
			}.JSON())
		}
		r.StartPost("blue", events...).WantSoon(" 202 ")
		r.Settle()
	}
	startRuns(0)
	var viewers []*aeptest.Wire
	for _, spec := range specs[1:] {
		w := r.Dial()
		w.Send("GET /sessions?watch=1&access_token=t-" + strings.ReplaceAll(query, "USER", spec.Name) + " HTTP/1.1\r\nHost: x\r\n\r\n")
		viewers = append(viewers, w)
	}
	r.Settle()
	startRuns(1)
	for i, w := range viewers {
		text := string(w.Received())
		if strings.Count(text, `"type":"row`) != 2 || strings.Count(text, fmt.Sprintf(`"session":"u%d"`, i)) != 2 {
			t.Fatalf("user %d got %.1000s", i, text)
		}
	}
	stats := r.Worker.Set().Stats()
	return stats.Tested, stats.Candidates
}

// A changed row is tested only against the watches that require one of its values, or none.
// Snapshots select their rows by the same values, through an index that their readers share.
//
// Covers R3222.
func TestWatchesCostWhatTheySelect(t *testing.T) {
	f := func(name, grantFilter, query string, snapshotsAtMost, changesAtMost int64) {
		t.Run(name, func(t *testing.T) {
			aeptest.WithHistory(t, func(t *testing.T, _ *aeptest.Rig, _ *historytest.Memory) {
				snapshots, changes := watchOwnSessions(t, grantFilter, query)
				if snapshots > snapshotsAtMost || changes > changesAtMost {
					t.Errorf("%d tests for snapshots and %d for changes, want at most %d and %d", snapshots, changes, snapshotsAtMost, changesAtMost)
				}
			})
		})
	}
	const (
		indexed = 3*allUsers + watchingUsers // the first readers scan
		own     = 2 * watchingUsers          // a change of keys has two entries
	)
	byUser := url.QueryEscape(`{"user":"USER"}`)
	f("grant", `{"user":"USER"}`, "USER", indexed, own)
	f("grant of a session", `{"session":"USER"}`, "USER", indexed, own)
	f("grant and state", `{"user":"USER"}`, "USER&state=active", indexed, own)
	f("agent", "", "USER&agent=USER", indexed, own)
	f("all fleets", "", "plain&filter="+byUser, indexed, own)
	// Half of them begin under the value that everybody has, and misses move them away from it.
	everybody := url.QueryEscape(`{"app":"chat","user":["everybody","USER"]}`)
	f("common value and a list", "", "USER&filter="+everybody, indexed, own+10*allUsers)
	// The first watch cannot know that everybody has this value.
	f("common value", `{"app":"chat"}`, "USER&filter="+byUser, indexed, own+2*allUsers)
	var many strings.Builder
	for i := range allUsers {
		fmt.Fprint(&many, i, ",")
	}
	f("more values than rows", `{"user":[`+many.String()+`"USER"]}`, "USER", watchingUsers*allUsers, own)
}
