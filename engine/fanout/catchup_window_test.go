package fanout_test

import (
	"bytes"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/simloop"
)

const windowsBudget = 2 << 20

// backlog is an engine with a megabyte of events to catch up on.
type backlog struct {
	*simloop.Engine
	t    *testing.T
	text []byte
}

func newBacklog(t *testing.T) *backlog {
	e := simloop.New(simloop.Config{Limits: fanout.Limits{WaitingWindowsBytes: windowsBudget}})
	burst(e, 1, 100)
	return &backlog{e, t, burst(e, 1000, 1000)}
}

// The ways to the same backlog.
var (
	fromBuffers = fanout.Plan{From: []fanout.From{afterFirst}}
	fromLog     = fanout.Plan{Resume: &fanout.Resume{Last: afterFirst}}
	afterFirst  = fanout.From{Session: "s", After: event("s", 1).Seq}
)

// read adds members whose sockets take room bytes, and lets each go as far as it can.
func (b *backlog) read(members, room int, account *share.Account, plan fanout.Plan) (conns []*simloop.Conn) {
	for range members {
		c := b.Connect("c", 0, room, false)
		c.Socket.Forget = room == simloop.Unlimited // its peer acknowledges at once
		c.Member.Close()
		c.Member = c.Set.NewMember(&c.Out, payingConn{c, account}, false)
		c.Member.Subscribe(subscription(b.t, "a", "all"), plan, nil)
		settle(b.t, b.Engine)
		conns = append(conns, c)
	}
	return conns
}

func (b *backlog) writesOfQuickReader(account *share.Account) int {
	return b.read(1, simloop.Unlimited, account, fromBuffers)[0].Socket.Writes
}

func newAccount() *share.Account { return share.NewBudget(1 << 30).Account("a") }

// Covers FANOUT-3 and R423.
func TestCrowdBehindFullSocketsHoldsSmallWindows(t *testing.T) {
	const members = 300
	for name, plan := range map[string]fanout.Plan{"buffers": fromBuffers, "log": fromLog} {
		for _, accounts := range []int{1, 100} {
			b := newBacklog(t)
			var crowd []*simloop.Conn
			for range accounts {
				b.writesOfQuickReader(nil) // leaves a large buffer in the pool
				crowd = append(crowd, b.read(members/accounts, 50_000, newAccount(), plan)...)
			}
			held := 0
			for _, c := range crowd {
				held += c.Member.BufferBytes()
			}
			if most := (windowsBudget + members*5000) * 3 / 2; held > most {
				t.Errorf("%s, %d accounts: the windows take %d bytes, want at most %d", name, accounts, held, most)
			}
			last := crowd[members-1]
			last.Socket.Room(simloop.Unlimited)
			settle(t, b.Engine)
			if !bytes.Equal(last.Socket.Received(), b.text) {
				t.Errorf("%s, %d accounts: a member with small windows got other bytes", name, accounts)
			}
		}
	}
}

func TestQuickReadersBesideAStalledCrowd(t *testing.T) {
	b := newBacklog(t)
	own, other := newAccount(), newAccount()
	alone := b.writesOfQuickReader(own)
	crowd := b.read(300, 50_000, own, fromBuffers)
	if got := b.writesOfQuickReader(other); got != alone {
		t.Errorf("another account's reader took %d writes, and %d without the crowd", got, alone)
	}
	if got := b.writesOfQuickReader(own); got > 20 {
		t.Errorf("the same account's reader took %d writes, want windows of 32 KiB and then larger ones", got)
	}
	for _, c := range crowd {
		c.Close()
	}
	if got := b.writesOfQuickReader(own); got != alone {
		t.Errorf("after the crowd, a reader took %d writes, and %d before", got, alone)
	}
}
