package cluster

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	streamBytes = 1200 << 10
	streamAge   = 64 * time.Hour
)

// scene is node m of a cluster without a server. It has read an event with the number 10,
// and then a chain of one message that the node z has written.
type scene struct {
	*Log
	t   *testing.T
	now time.Time
}

func newScene(t *testing.T, from uint64, others map[string]offer) *scene {
	s := &scene{Log: &Log{cfg: Config{}.withDefaults(), nodes: offlineNodes("m")}, t: t, now: time.Now()}
	for id, o := range others {
		s.nodes.heard(offlineNodes(id).beat(0, o), s.now)
	}
	s.follow(from)
	return s
}

func (s *scene) follow(from uint64) {
	s.turns.restart(from)
	s.read(10, kindDurable, nil)
	s.readChain(11, link{Writer: writerID("z"), Number: 10, Last: true})
	s.trimTo(10)
}

func (s *scene) read(number uint64, kind string, data []byte) {
	m := message{messageID: messageID{number, s.now}, header: s.newMessage(kind, nil).Header, data: data}
	s.turns.observe(m, kind, time.Minute)
}

func (s *scene) readChain(number uint64, k link) {
	data, _ := k.seal(nil)
	s.read(number, kindCheckpoint, data)
}

func (s *scene) trimTo(first uint64) {
	s.turns.caughtUp(&jetstream.StreamInfo{
		Config: jetstream.StreamConfig{MaxBytes: streamBytes, MaxAge: streamAge},
		State:  jetstream.StreamState{FirstSeq: first},
	})
}

func (s *scene) pass(d time.Duration) {
	s.now = s.now.Add(d)
	s.read(99, kindHeartbeat, nil)
}

// write makes the node the writer of a new chain.
func (s *scene) write(k link) {
	k.Writer = writerID("m")
	s.turns.finish(s.turns.epoch, chain{next: k})
}

func (s *scene) want(turn history.Turn) {
	s.t.Helper()
	if got := s.Turn(); got != turn {
		s.t.Errorf("the turn is %d, want %d", got, turn)
	}
}

var (
	saver   = offer{Saves: true, Earliest: 1}
	partial = offer{Saves: true, Partial: true, Earliest: 10}
)

// Covers R2610. No time passes, so the writer counts as live.
func TestABurstMakesTheNextNodesTakeOver(t *testing.T) {
	f := func(others map[string]offer, from uint64, percent int, want history.Turn) {
		t.Helper()
		s := newScene(t, from, others)
		s.turns.reloads = maxReloads
		s.read(12, kindDurable, make([]byte, streamBytes/100*percent))
		s.want(want)

		s.readChain(13, link{Writer: writerID("z"), Number: 12})
		s.want(history.SaveNothing)
	}
	f(map[string]offer{"z": saver}, 5, 65, history.SaveNothing)
	f(map[string]offer{"z": saver}, 5, 68, history.SaveWhole)
	f(map[string]offer{"z": saver, "a": saver}, 5, 82, history.SaveNothing)
	f(map[string]offer{"z": saver, "a": saver}, 5, 85, history.SaveWhole)
	f(map[string]offer{"z": saver, "a": saver, "b": saver}, 5, 99, history.SaveNothing)
	f(map[string]offer{"z": saver}, 0, 99, history.SaveNothing)
	f(map[string]offer{"z": partial}, 0, 68, history.SaveWhole)
}

// Covers R2611.
func TestAChainIsRenewedLongBeforeItExpires(t *testing.T) {
	f := func(wholeBytes int64, leaving bool, age time.Duration) {
		t.Helper()
		s := newScene(t, 5, nil)
		s.write(link{Head: 20, Number: 19, WholeBytes: wholeBytes})
		s.nodes.leaving.Store(leaving)
		s.pass(age - time.Second)
		s.want(history.SaveChanges)
		s.pass(2 * time.Second)
		s.want(history.SaveWhole)
	}
	f(100, false, streamAge/8)
	f(streamBytes/32, false, streamAge/2)
	f(streamBytes/3, false, streamAge/3*2)
	f(streamBytes/3, true, streamAge/64)
}

// Covers R2611.
func TestAStoppingNodeLeavesAFreshChain(t *testing.T) {
	s := newScene(t, 5, map[string]offer{"z": saver})
	s.turns.fail(time.Hour)
	s.nodes.leaving.Store(true)
	s.want(history.SaveNothing)
	s.pass(streamAge / 32)
	s.want(history.SaveWhole)

	s.write(link{Head: 20, Number: 18}) // a heartbeat came between
	s.want(history.SaveNow)
	s.write(link{Head: 20, Number: 20})
	s.want(history.SaveChanges)
}

// Covers R2612.
func TestANodeThatKnowsLessLoadsTheChain(t *testing.T) {
	newScene(t, 5, map[string]offer{"z": saver}).want(history.SaveNothing)
	newScene(t, 0, map[string]offer{"z": {Saves: true, Earliest: 10}}).want(history.SaveNothing) // only heartbeats are gone
	newScene(t, 0, map[string]offer{"z": {Saves: true}}).want(history.SaveNothing)               // a node of 1.1.0

	s := newScene(t, 0, map[string]offer{"z": saver})
	s.trimTo(12)
	s.want(history.SaveNothing)
	for range maxReloads {
		s.follow(0)
		s.want(history.LoadAgain)
	}
	s.follow(0)
	s.want(history.SaveNothing)
}

// Covers R2604.
func TestATrimmedChainIsOvertaken(t *testing.T) {
	s := newScene(t, 5, nil)
	for first, want := range map[uint64]bool{11: false, 12: true} {
		s.trimTo(first)
		if s.Overtaken() != want {
			t.Errorf("overtaken in a stream that begins with %d: %t", first, !want)
		}
	}
	s.turns.restart(0)
	s.trimTo(12)
	if s.Overtaken() {
		t.Error("a stream without events is overtaken")
	}
}
