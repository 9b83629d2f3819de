package store_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// R3130: each way back through the buffers uses their index, and gives each user her events.
func TestFilteredReadersShareTheIndexOfTheBuffers(t *testing.T) {
	const users, sessions, events = 13, 8, 60
	ids := regexp.MustCompile(`event\.\d+`)
	for name, way := range map[string]struct{ query, header string }{
		"cursor":         {"cursor=start&", "Last-Event-ID: "},
		"held event":     {"", "Last-Event-ID: a:0:0"},
		"event not held": {"", "Last-Event-ID: a:0:9"},
		"all":            {"from=all&", "Last-Event-ID: "},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := aeptest.NewRightsRig(t)
			var want [users][]string
			first := relaytest.Padded("a", 0, "info", 0)
			texts := []string{first.JSON()}
			for i := range events {
				e := relaytest.Padded(fmt.Sprint("s", i%sessions), uint64(i/sessions), "info", 0)
				e.ID = fmt.Sprintf("event.%03d", i)
				texts = append(texts, strings.Replace(e.JSON(), "{", fmt.Sprintf(`{"chatuser":"u%d",`, i%users), 1))
				want[i%users] = append(want[i%users], e.ID)
			}
			r.StartPost("blue", texts...).WantSoon(" 202 ")
			r.TurnWindow()
			for user := range users {
				c := r.CursorStream("blue", way.query+fmt.Sprintf(`filter={"chatuser":"u%d"}`, user), way.header)
				got := ids.FindAllString(string(c.Received()), -1)
				if name == "all" { // one session after the other
					slices.Sort(got)
				}
				if !slices.Equal(got, want[user]) {
					t.Errorf("%s: user %d got %v, want %v", name, user, got, want[user])
				}
			}
			if r.Hub.Find("blue").Buffers.IndexBytes() == 0 {
				t.Errorf("%s: nobody has used the index", name)
			}
		})
	}
}
