package aepserver

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	helloWithSenders = `{"type":"hello","versions":["0.1"],"capabilities":{"experimental":{"senders":true}}}`
	ownedByAnn       = `"sluiceowner":"ann"`
)

// loadPeople gives the fleet blue the people ann, bob and lead, who answers for ann. The
// token of NAME/adapter is "t-NAME-agent".
func (r *rig) loadPeople(owners bool) {
	r.t.Helper()
	const grant = "[[grant]]\nfleet = 'blue'\nname = '%s'\ntoken = 't-%s'\nmay = ['observe', 'publish', 'control']\n"
	text := fmt.Sprintf("[fleet.blue]\nowners = %t\n", owners)
	for _, name := range []string{"ann", "bob", "blue"} {
		text += fmt.Sprintf(grant, name, name) + fmt.Sprintf(grant, name+"/adapter", name+"-agent")
	}
	text += fmt.Sprintf(grant, "lead", "lead") + "answers_for = ['ann']\n"
	access, err := auth.ParseAccess("access.toml", []byte(text))
	if err == nil {
		_, err = r.Config.Auth.Load([]string{"t-plain"}, access)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) wantOwner(session, want string) {
	r.t.Helper()
	if got := r.Hub.StoredFleet("blue").Summaries.Ownership(session); got.Owner != want || !got.Exists {
		r.t.Errorf("the owner of %s is %q, want %q; it has a summary: %t", session, got.Owner, want, got.Exists)
	}
}

func resumeOf(session string) string { return sentBy("x", session, "control.resume") }

// Covers R1710, R1711.
func TestSessionsFromBeforeTheSettingHaveNoOwner(t *testing.T) {
	r := newRightsRig(t)
	r.loadPeople(false)
	reader := r.joinAs("bob", `{"type":"subscribe"}`)
	forged := typed(0, "session.started", ","+ownedByAnn)
	wantInOrder(t, r.answerToPost("bob-agent", forged), " 202 ")
	reader.wantFrames("without the setting", forged)
	r.loadPeople(true)
	wantInOrder(t, r.answerToPost("ann-agent", typed(1, "run.started", ","+ownedByAnn)), " 202 ")
	reader.wantFrames("with the setting", typed(1, "run.started", ""))
	r.wantOwner("s", "")
}

// Covers R1711, R1713.
func TestASessionHasItsOwnerWhileItsFirstEventWaits(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.loadPeople(true)
		release := log.Hold()
		first := r.startPost("ann-agent", startOf("a", "s"))
		wantInOrder(t, r.answerToPost("bob-agent", startOf("a", "s.2")), " 403 ", `belongs to \"ann\"`)
		release()
		first.wantSoon(" 202 ")
	})
}

// Covers R1712.
func TestTheLogDecidesBetweenTwoFirstEvents(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *fileRig) {
		r.loadPeople(true)
		for _, text := range []string{typed(0, "attention.requested", ","+ownedByAnn), typed(1, "session.ended", `,"sluiceowner":"bob"`), typed(2, "session.ended", "")} {
			r.submit(history.Record{Stamp: history.StampedHolder, Fleet: "blue", Session: "s", Text: []byte(text)})
		}
		r.wantOwner("s", "ann")
		if row, _ := r.Hub.StoredFleet("blue").Summaries.Row("s"); !row.Waits() {
			t.Error("somebody else has ended the session")
		}
	})
}

// Covers R1710.
func TestANodeReadsEventsUnderTheSettingOfTheirAdmission(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		other := newHistoryRig(t, history.Config{Log: log})
		other.loadPeople(false)
		r.loadPeople(true)
		r.startPost("ann-agent", typed(0, "attention.requested", "")).wantSoon(" 202 ")
		other.startPost("bob-agent", ofSession("forged", typed(0, "session.started", ","+ownedByAnn)), typed(1, "session.ended", "")).wantSoon(" 202 ")
		r.settle()
		for _, node := range []*rig{r, other} {
			node.wantOwner("s", "ann")
			node.wantOwner("forged", "")
			if row, _ := node.Hub.StoredFleet("blue").Summaries.Row("s"); row.Waits() {
				t.Error("an event without the owner's name was left out")
			}
		}
	})
}

// Covers R1711, R1716.
func TestAnOwnerOutlastsMemoryAndARestart(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *fileRig) {
		r.loadPeople(true)
		r.startPost("ann-agent", startOf("a", "s"), startOf("a", "t")).wantSoon(" 202 ")
		r.export("ann-agent", chats("c", 1, 1)...)
		r.crowd(200)
		r.restart(t)
		r.loadPeople(true)
		if r.Hub.StoredFleet("blue").Summaries.Ownership("s").Exists {
			t.Fatal("the summary is still in memory")
		}
		r.startPost("bob-agent", startOf("a", "new"), startOf("a", "s.2")).wantSoon(" 403 ", `"line":1`, "belongs to")
		r.startExport("bob-agent", chats("c", 2, 2)...).wantSoon(" 403 ", "belongs to")
		socket := r.joinAs("bob-agent")
		socket.say(startOf("a", "t"), startOf("a", "own"), `{"type":"ping"}`)
		r.settle()
		wantInOrder(t, socket.answers(), "belongs to", "pong")
		r.wantOwner("own", "bob")
		r.startPost("ann", sentBy("a", "s.2", "run.started")).wantSoon(" 202 ")
		r.wantOwner("s.2", "ann")
	})
}

// Covers R1700, R1713, R1714.
func TestOwnersAndSendersHoldAcrossNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		for _, n := range c.a.all {
			n.loadPeople(true)
		}
		squatter := c.claimant(c.c, "bob-agent", "x", "s")
		agent := c.b.socketWith("t-ann-agent", helloWithSenders, startOf("a", "s"))
		c.pass(time.Second)
		agent.frames()
		c.wantAnswer("bob", resumeOf("s"), `"unauthorized"`, `belongs to \"ann\"`)
		c.send("bob", pauseOf("x", "s"))
		c.send("lead", resumeOf("s"))
		c.send("plain", resumeOf("s"))
		agent.wantFrames("the commands",
			`{"type":"sender","id":"control.pause","grant":"bob"}`, pauseOf("x", "s"),
			`{"type":"sender","id":"control.resume","grant":"lead"}`, resumeOf("s"),
			`{"type":"sender","id":"control.resume","grant":"(plain)"}`, resumeOf("s"))
		squatter.wantFrames("the earlier claimant", "ping")
	})
}

// Covers R1713, R1641.
func TestAnEarlierClaimNoLongerProtectsTheSession(t *testing.T) {
	r := newRightsRig(t)
	r.loadPeople(true)
	r.socketWith("t-bob-agent", helloClaiming("x", "s"))
	wantInOrder(t, r.answerToPost("ann-agent", startOf("a", "s")), " 202 ")
	if names := r.Hub.Find("blue").Summaries.ClaimedNames(); len(names) > 0 {
		t.Errorf("%q count as claimed", names)
	}
}

// Covers R1715.
func TestAWatchLearnsOfTheSetting(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.loadPeople(false)
		watch := r.watchSocket("lead")
		if got := watch.answers(); strings.Contains(got, "answers_for") {
			t.Errorf("without owners: %s", got)
		}
		r.loadPeople(true)
		r.pass(watchPingEvery)
		r.settle()
		wantInOrder(t, watch.answers(), `"answers_for":["lead","ann"]`)
	})
}

// Covers R1701.
func TestASecondTextIsCountedAndLogged(t *testing.T) {
	r := newRig(t, 1<<20)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	f := func(seq int, source, prompt string, want int64) {
		t.Helper()
		text := typed(seq, "attention.requested", fmt.Sprintf(`,"data":{"prompt":%q}`, prompt))
		r.post(strings.NewReplacer(fmt.Sprintf(`"e%d"`, seq), `"q"`, `"source":"x"`, `"source":"`+source+`"`).Replace(text))
		if got := r.Hub.Counters().SecondTexts; got != want {
			t.Errorf("after %q from %s: %d second texts, want %d", prompt, source, got, want)
		}
	}
	f(0, "x", "rm -rf data", 0)
	f(0, "x", "rm -rf data", 0)
	r.post(typed(1, "attention.timeout", `,"subject":"q"`))
	f(0, "x", "rm -rf data", 0)
	f(2, "x", "git log", 1)
	f(3, "y", "ls", 2)
	wantInOrder(t, log.String(), "repeated with another text", "id=q")
}
