package fanout

import "testing"

// A queue that is given back keeps no map that has grown.
func TestFreeLag(t *testing.T) {
	s := &Set{}
	m := &Member{set: s}
	m.lag = s.slow.newLag()
	m.lag.dropped = make(map[groupPosKey]shedAt)
	for i := range maxPositions {
		m.lag.dropped[groupPosKey{string(rune(i)), 0}] = shedAt{}
	}
	clear(m.lag.dropped) // as later records do
	m.dropLag()
	if len(s.slow.lags) != 1 {
		t.Fatalf("%d queues are kept", len(s.slow.lags))
	}
	if l := s.slow.newLag(); l.dropped != nil {
		t.Error("the map is kept")
	}
}
