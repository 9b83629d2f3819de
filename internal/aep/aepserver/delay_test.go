package aepserver

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// settleNow is settle with the loop's clock stopped, so that no delay ends.
func (r *rig) settleNow() { r.alternate(r.run) }

// postNow publishes to the fleet blue, and takes none of the loop's time.
func (r *rig) postNow(events ...string) {
	w, body := r.dial(), relaytest.NDJSON(events...)
	w.send(postHead(fmt.Sprintf("Authorization: Bearer t-blue\r\nContent-Length: %d", len(body))) + body)
	r.settleNow()
	wantInOrder(r.t, w.text(), " 202 ")
}

// routine returns the event of session s with the id e<seq>.
func routine(seq uint64) string {
	return relaytest.Event{ID: fmt.Sprint("e", seq), Session: "s", Seq: seq}.JSON()
}

// delayedReaders are a stream and a socket without a cursor, and the same with one.
type delayedReaders []*wire

func (r *rig) delayedReaders() delayedReaders {
	all := delayedReaders{
		r.startStream("wall", "delay=10s", ""), r.joinAs("wall", `{"type":"subscribe","delay":"10s"}`),
		r.startStream("wall", "delay=10s&cursor=now", ""), r.cursorSocket("wall", `"delay":"10s","cursor":"now"`).wire,
	}
	for _, w := range all {
		w.text()
	}
	return all
}

var eventOrEnd = regexp.MustCompile(`"aep":"0.1","id":"([^"]+)"|"type":"(pong|roster|error|unsubscribed)"|(shutting-down)`)

// want compares what each reader has received: the ids of events, and replies.
func (all delayedReaders) want(what, want string) {
	for i, w := range all {
		w.r.t.Helper()
		var got []string
		for _, m := range eventOrEnd.FindAllStringSubmatch(w.text(), -1) {
			got = append(got, cmp.Or(m[1:]...))
		}
		if strings.Join(got, " ") != want {
			w.r.t.Errorf("%s: reader %d got %q, want %q", what, i, got, want)
		}
	}
}

func TestR1021R1027OnlyUrgentEventsEndTheWait(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		readers := r.delayedReaders()
		var seq uint64
		event := func(typ, severity string) string {
			seq++
			return relaytest.Event{ID: cmp.Or(severity, typ), Type: typ, Severity: severity, Session: "s", Seq: seq, Cause: "c"}.JSON()
		}
		for _, urgent := range [][2]string{
			{"attention.requested"}, {"control.accepted"}, {"control.rejected"}, {"tool.failed", "error"}, {"run.failed", "critical"},
		} {
			r.postNow(event("attention.answered", ""), event("run.cancelled", ""))
			r.postNow(event("tool.failed", "warning"), relaytest.Event{ID: "alive", Type: "agent.heartbeat", NoSeq: true}.JSON())
			readers.want("routine events", "")
			r.postNow(event(urgent[0], urgent[1]))
			readers.want("an urgent event", "attention.answered run.cancelled warning alive "+cmp.Or(urgent[1], urgent[0]))
		}
		r.socketWith("t-blue", helloClaiming("ann", "claimed"))
		r.postNow(routine(100))
		r.joinAs("blue", pauseOf("ann", "claimed"))
		r.settleNow()
		readers.want("a command", "e100 control.pause")
		r.postNow(routine(101))
		r.pass(aep.MaxDelay + tick)
		readers.want("the end of the delay", "e101")
	})
}

func TestR1002QuestionsAndAcknowledgementsRankAboveErrors(t *testing.T) {
	for typ, want := range map[string]bool{"attention.requested": true, "control.accepted": true, "control.rejected": true, "tool.failed": false} {
		e := entry.FleetKey{}.Entry(parsed(t, relaytest.Event{ID: "e", Type: typ, Severity: "error", Session: "s", Cause: "c"}.JSON()))
		if !e.Urgent || e.Awaited != want {
			t.Errorf("%s: urgent %v, awaited %v", typ, e.Urgent, e.Awaited)
		}
	}
}

func TestR1021UrgencyCrossesNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		c.claimant(c.b, "blue", "ann", "claimed")
		readers := c.c.delayedReaders()
		passOnOthers := func() {
			for range 3 {
				c.a.settle()
				c.b.settle()
				c.c.settleNow()
			}
		}
		c.a.postNow(routine(0))
		passOnOthers()
		readers.want("a routine event", "")
		c.a.joinAs("blue", pauseOf("ann", "claimed"))
		passOnOthers()
		readers.want("a command", "e0 control.pause")
	})
}

func TestR1027ReplaysNeverWait(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.postNow(routine(0), routine(1))
		r.Config.MinDelay = aep.MaxDelay
		readers := delayedReaders{
			r.socketWith("t-wall", helloText, `{"type":"subscribe","from":"all"}`),
			r.socketWith("t-wall", helloText, `{"type":"subscribe","cursor":"start"}`),
		}
		for _, query := range []string{"from=all", "cursor=start", "from=all&live=0", "cursor=start&live=0"} {
			w := r.dial()
			w.send("GET /stream?access_token=t-wall&" + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
			readers = append(readers, w)
		}
		r.settleNow()
		readers.want("the replay", "e0 e1")
	})
}

func TestR1028RepliesAndShutdownSendWhatWaits(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		readers := r.delayedReaders()
		sockets := delayedReaders{readers[1], readers[3]}
		for seq, c := range [][2]string{
			{`{"type":"ping"}`, "pong"}, {`{"type":"roster"}`, "roster"}, {`{`, "error"}, {`{"type":"unsubscribe","id":5}`, "unsubscribed"},
		} {
			r.postNow(routine(uint64(seq)))
			sockets.want("before "+c[0], "")
			for _, w := range sockets {
				w.say(c[0])
			}
			r.settleNow()
			sockets.want(c[0], fmt.Sprint("e", seq, " ", c[1]))
		}
		r.postNow(routine(4))
		r.worker.Shutdown()
		r.settleNow()
		sockets.want("shutdown", "e4 shutting-down")
		delayedReaders{readers[0], readers[2]}.want("shutdown", "e0 e1 e2 e3 e4 shutting-down")
	})
}

func TestR1029R1030HeartbeatsLeaveEventsWaiting(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		readers := []*cursorClient{r.cursorStream("wall", "cursor=now&delay=10s"), r.cursorSocket("wall", `"cursor":"now","delay":"10s"`)}
		r.postNow(routine(0))
		for _, c := range readers {
			c.items()
		}
		readers[1].send(clientFrame(relaytest.OpPing, ""))
		for _, c := range r.worker.EachConsumer(10, func(fanout.State) {}) {
			c.Handler.(serve.StreamHandler).OnTimer() // a heartbeat, without the time for one
		}
		r.settleNow()
		for _, c := range readers {
			items := c.items()
			if len(items) == 0 || slices.ContainsFunc(items, item.isEvent) {
				t.Errorf("socket %t got %v, want only heartbeats", c.isSocket, items)
			}
			r.cursorStream("wall", "live=0&cursor="+c.cursor).want("after the heartbeat's cursor", "e0")
		}
	})
}

func TestR1029R1030CommandsAndClosingLeaveEventsWaiting(t *testing.T) {
	r := newRightsRig(t)
	agent := r.socketWith("t-blue", helloClaiming("ann", "claimed"), `{"type":"subscribe","filter":{"session":"s"},"delay":"10s"}`)
	agent.frames()
	r.answerToPost("blue", routine(0))
	wantInOrder(t, agent.answers(`{"type":"ping"}`), routine(0), "pong")
	r.answerToPost("blue", routine(1))
	r.joinAs("blue", pauseOf("ann", "claimed"))
	agent.wantFrames("a routed command", pauseOf("ann", "claimed"))

	stream := r.stream("access_token=t-wall&delay=10s", "HTTP/1.0")
	r.answerToPost("blue", routine(2))
	r.setTokens("other")
	r.pass(aep.MaxDelay + tick)
	if got := agent.answers(); !strings.Contains(got, `"delivered":[{"session":"s","epoch":0,"seq":0}]`) || strings.Contains(got, `"aep"`) {
		t.Errorf("the revoked socket got %s", got)
	}
	if got := stream.text(); got != ": token-revoked\n\n" {
		t.Errorf("the revoked stream got %q", got)
	}
}

func TestR1030DeletionRemovesWaitingEvents(t *testing.T) {
	r := newQueryRig(t)
	reader := delayedReaders{r.stream("delay=10s", "HTTP/1.0")}
	r.post(routine(0), relaytest.Event{ID: "kept", Session: "other"}.JSON())
	r.delete("session=s").wantResponse(" 200 ")
	r.pass(aep.MaxDelay + tick)
	reader.want("after the deletion", "kept")
}

func TestR1022R1023R1024DelayInForce(t *testing.T) {
	const tooLong, unreadable = "delay is shortened: more than 10s (fixed limit)", "delay is ignored: not a duration with a unit, such as 250ms"
	for _, c := range []struct {
		relay, relayMin time.Duration
		grant, grantMin string
		asked           string // JSON
		want, warning   string
	}{
		{asked: `null`},
		{asked: `"250ms"`, want: "250ms"},
		{asked: `"1500ms"`, want: "1.5s"},
		{relay: time.Second, asked: `""`, want: "1s"},
		{relay: time.Second, asked: `0`},
		{relay: time.Second, grant: "2s", asked: `null`, want: "2s"},
		{relay: time.Second, grant: "0", asked: `null`},
		{grant: "2s", asked: `"1s"`, want: "1s"},
		{relayMin: time.Second, grant: "0", grantMin: "5ms", asked: `"0"`, want: "1s"},
		{relayMin: time.Second, grantMin: "2s", asked: `null`, want: "2s"},
		{relayMin: time.Second, asked: `"3s"`, want: "3s"},
		{asked: `"1m"`, want: "10s", warning: tooLong},
		{asked: `250`, warning: unreadable},
		{relay: time.Second, asked: `"soon"`, want: "1s", warning: unreadable},
	} {
		r, log := newRig(t, 1<<20), new(bytes.Buffer)
		r.Config.Delay, r.Config.MinDelay, r.Config.Log = c.relay, c.relayMin, slog.New(slog.NewTextHandler(log, nil))
		r.loadGrants(auth.GrantSpec{Name: "g", Delay: c.grant, MinDelay: c.grantMin})
		members, comments := "", ""
		for _, told := range [][2]string{{"delay", c.want}, {"warning", c.warning}} {
			if told[1] != "" {
				members += fmt.Sprintf(",%q:%q", told[0], told[1])
				comments += ": " + told[0] + " " + told[1] + "\n\n"
			}
		}
		wantInOrder(t, r.joinAs("g").answers(`{"type":"subscribe","delay":`+c.asked+`}`), `{"type":"subscribed"`+members+`}`)
		open := func(query string) string {
			w := r.dial()
			w.send("GET /stream?access_token=t-g&delay=" + strings.Trim(strings.TrimPrefix(c.asked, "null"), `"`) + query + " HTTP/1.0\r\n\r\n")
			return w.text()
		}
		if got := open("&notices=1"); !strings.HasSuffix(got, `"boot":"boot"`+members+"}\n\n"+comments) {
			t.Errorf("%+v: the stream begins with %q", c, got)
		}
		if got := open("&live=0"); strings.Contains(got, "delay") {
			t.Errorf("%+v: a finite replay is %q", c, got)
		}
		if got := log.String(); (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
			t.Errorf("%+v: the log is %q", c, got)
		}
	}
}

// loadGrants gives each grant the right to observe and the token "t-NAME".
func (r *rig) loadGrants(specs ...auth.GrantSpec) {
	r.t.Helper()
	var access auth.Access
	for _, spec := range specs {
		spec.May = []string{"observe"}
		if err := access.Add("t-"+spec.Name, spec); err != nil {
			r.t.Fatal(err)
		}
	}
	if _, err := r.Config.Auth.Load(nil, &access); err != nil {
		r.t.Fatal(err)
	}
	r.worker.EndRevoked()
	r.run()
}

func TestR1025NoConnectionEvadesANewMinimum(t *testing.T) {
	r := newRig(t, 1<<20)
	short, long := auth.GrantSpec{Name: "short", MinDelay: "1s"}, auth.GrantSpec{Name: "long", MinDelay: "2s"}
	r.loadGrants(short, long)
	wantInOrder(t, r.joinAs("short").answers(`{"type":"refresh","token":"t-long"}`), "unauthorized", "min_delay")
	wantInOrder(t, r.joinAs("long").answers(`{"type":"refresh","token":"t-short"}`), "refreshed")

	changed, kept := r.joinAs("short"), r.joinAs("long")
	short.MinDelay = "3s"
	r.loadGrants(short, long)
	wantInOrder(t, changed.answers(), "close 1008")
	kept.wantFrames("an unchanged grant")
	wantInOrder(t, r.joinAs("short").answers(`{"type":"subscribe"}`), `"delay":"3s"`)
}
