package fanout_test

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"weak"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// tablePacker's records are indexes into its table of events.
type tablePacker struct {
	events   []*simloop.Event
	unpacked []weak.Pointer[stream.Entry]
}

func (p *tablePacker) AppendPacked(dst []byte, e stream.Event) []byte {
	p.events = append(p.events, e.(*simloop.Event))
	return strconv.AppendInt(dst, int64(len(p.events)-1), 10)
}

func (p *tablePacker) Unpack(record string, spare *stream.Entry) *stream.Entry {
	if spare == nil {
		spare = new(stream.Entry)
		p.unpacked = append(p.unpacked, weak.Make(spare))
	}
	i, _ := strconv.Atoi(record)
	spare.Init(p.events[i], p.events[i].AppendFrame(nil, 0, nil))
	return spare
}

// Covers FANOUT-3 and FANOUT-4.
func TestStalledReplayOfPackedEntriesKeepsNoneAndKnowsItsPositions(t *testing.T) {
	e := simloop.New(simloop.Config{LogEntries: 2})
	for _, session := range []string{"a", "b", "c"} {
		for seq := range int64(100) {
			e.Append(event(session, seq))
		}
	}
	var packer tablePacker
	e.Buffers.Pack(&packer, func(int) bool { return true })
	from := func(sessions ...string) (p fanout.Plan) {
		for _, name := range sessions {
			p.From = append(p.From, fanout.From{Session: name, After: stream.Sequence{Seq: -1}})
		}
		return p
	}
	stalled := e.Connect("stalled", 0, 4950, false)
	stalled.Member.Subscribe(subscription(t, "x", "all"), from("a", "b"), nil)
	settle(t, e)
	other := e.Connect("other", 0, simloop.Unlimited, false) // overwrites what was lent
	other.Member.Subscribe(subscription(t, "x", "all"), from("c", "a"), nil)
	settle(t, e)

	var got []string
	for _, p := range stalled.Member.Delivered() {
		got = append(got, fmt.Sprint(p.Session, p.Seq))
	}
	if !slices.Equal(got, []string{"a49"}) {
		t.Errorf("delivered %v, want a49", got)
	}
	runtime.GC()
	runtime.GC() // a spare lender survives one
	isKept := func(p weak.Pointer[stream.Entry]) bool { return p.Value() != nil }
	if len(packer.unpacked) == 0 || slices.ContainsFunc(packer.unpacked, isKept) {
		t.Errorf("of %d unpacked entries, some are kept", len(packer.unpacked))
	}
	stalled.Socket.Room(simloop.Unlimited)
	settle(t, e)
	if frames := frameTexts(t, stalled); len(frames) != 200 || frames[199] != "[b 0:99 n99]" {
		t.Errorf("got %d frames", len(frames))
	}
}
