package listing_test

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const catalogedUsers = 1500

// storeUsers gives each user one session, and has the summaries saved.
func storeUsers(t *testing.T, r *aeptest.FileRig, users int) {
	var events []string
	for i := range users {
		events = append(events, aeptest.OfSession(fmt.Sprint("s", i), aeptest.Typed(0, "run.started", fmt.Sprintf(`,"user":%d`, i))))
	}
	r.Append(events...)
	r.Restart(t)
}

// withCatalogedUsers runs a test with summaries that are only in the file.
func withCatalogedUsers(t *testing.T, test func(*testing.T, *aeptest.FileRig)) {
	aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
		storeUsers(t, r, catalogedUsers)
		r.Hub.StoredFleet("blue").Summaries.TrimTo(0)
		test(t, r)
	})
}

func queryOfUser(user int) string {
	return "access_token=t-blue&filter=" + url.QueryEscape(fmt.Sprintf(`{"agent":"a","user":%d}`, user))
}

// listOwn wants a user's one session, and returns how many summaries were read for it.
func listOwn(r *aeptest.FileRig, user int) (read int64) {
	r.T.Helper()
	r.File.SummariesRead.Store(0)
	if list := getList(r.Rig, "since=1999-01-01T00:00:00Z&"+queryOfUser(user)); len(list.Sessions) != 1 || list.Sessions[0].Session != fmt.Sprint("s", user) {
		r.T.Errorf("user %d gets %+v", user, list)
	}
	return r.File.SummariesRead.Load()
}

// Covers R3240, R3241.
func TestAListReadsOnlyItsOwnCatalogedSummaries(t *testing.T) {
	withCatalogedUsers(t, func(t *testing.T, r *aeptest.FileRig) {
		if read := listOwn(r, 0); read != catalogedUsers+1 {
			t.Errorf("the first list has read %d summaries", read)
		}
		for user := 1; user < catalogedUsers; user += 100 {
			if read := listOwn(r, user); read != 1 {
				t.Errorf("user %d has read %d summaries", user, read)
			}
		}
		for user, want := range map[int]bool{0: true, catalogedUsers - 1: false, -1: false} {
			if list := getList(r.Rig, queryOfUser(user)); list.Omitted != want {
				t.Errorf("user %d gets %+v", user, list)
			}
		}
	})
}

// Covers R3241.
func TestACatalogThatBeginsAfterAListIsNeverScanned(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
		storeUsers(t, r, 50)
		listOwn(r, 0)
		r.Hub.StoredFleet("blue").Summaries.TrimTo(0)
		if read := listOwn(r, 1); read != 1 {
			t.Errorf("%d summaries were read", read)
		}
	})
}

// Covers R3240, R3242.
func TestListsGoOnWhereTheIndexHasNoRoom(t *testing.T) {
	withCatalogedUsers(t, func(t *testing.T, r *aeptest.FileRig) {
		const boundBytes = 80 << 10
		r.Hub.Summaries.FitMemory(memory.Plan{Limit: 1 << 30, Budget: 4 * boundBytes})
		listOwn(r, 0)
		for _, fromEnd := range []int{1, 256, 257, 512, 513, 768, 769} {
			if read := listOwn(r, catalogedUsers-fromEnd); read <= 1 || read >= catalogedUsers {
				t.Errorf("%d summaries were read, want those beyond the index", read)
			}
		}
		if bytes := r.Hub.StoredFleet("blue").Summaries.IndexBytes(); bytes == 0 || bytes > 2*boundBytes {
			t.Errorf("the index has %d bytes", bytes)
		}
		r.File.SummariesRead.Store(0)
		if list := getList(r.Rig, queryOfUser(0)); !list.Omitted || r.File.SummariesRead.Load() > 0 {
			t.Errorf("the plain list is %+v after %d reads", list, r.File.SummariesRead.Load())
		}
	})
}

// Covers R3243.
func TestAListThatWaitsForANodeHoldsUpNoOtherQuery(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		c.A.PublishAs("blue", "a0")
		c.B.Delay.Store(int64(time.Minute))
		slow := c.A.Rig.Ask("GET /sessions?since=1999-01-01T00:00:00Z&access_token=t-blue")
		c.A.Settle()
		c.A.Rig.Ask("GET /sessions/events?session=a&access_token=t-blue").WantSoon(" 200 ")
		c.A.Rig.Ask("GET /sessions?since=1999-01-01T00:00:00Z&access_token=t-ann").WantSoon(" 200 ")
		slow.WantSilence()
		time.Sleep(time.Minute)
		slow.WantSoon(" 200 ")
	})
}
