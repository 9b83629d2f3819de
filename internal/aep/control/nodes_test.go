package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

func FuzzNodeMessages(f *testing.F) {
	f.Add(encodeGob(&nodeRequest{Op: opFind, Filter: `{"agent":"ann"}`}))
	f.Add(encodeGob(&nodeAnswer{Failure: "unknown operation"}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, g, err := decodeRequest(data); err == nil && r.Filter != "" && g.Filter == nil {
			t.Errorf("filter %q is ignored", r.Filter)
		}
		if a, err := decodeAnswer("b", data); err == nil && a.Failure != "" {
			t.Errorf("failure %q is ignored", a.Failure)
		}
	})
}

// Covers R1108.
func TestClaimLogIsBounded(t *testing.T) {
	h := hub.New(&hub.Config{Auth: auth.New(), Buffers: session.New(session.Config{}, stream.NewLog(16, 1<<20))})
	s := New(h, nil, time.Second)
	l, f := &s.claimLog, h.Find(auth.DefaultFleet)
	first, _ := l.since(nil)
	for i := range maxLoggedClaims + 1 {
		s.noteClaim(f, fmt.Sprint(i))
	}
	behind, _ := l.since(map[uint64]uint64{first.Log: first.Next})
	near, changed := l.since(map[uint64]uint64{first.Log: maxLoggedClaims})
	if !first.Full || !behind.Full || near.Full || len(changed) != 1 || changed[0].session != fmt.Sprint(maxLoggedClaims) {
		t.Errorf("%+v, %+v, then %+v with %v", first, behind, near, changed)
	}
	l.askedAt = l.askedAt.Add(-2 * claimLogFor)
	s.noteClaim(f, "unlogged")
	if later, _ := l.since(map[uint64]uint64{near.Log: near.Next}); !later.Full || l.changed != nil {
		t.Errorf("after a pause: %+v", later)
	}
}
