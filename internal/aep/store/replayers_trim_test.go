package store

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// R3020
func TestTrimmingMakesNoReaderMissItsReplay(t *testing.T) {
	var r Replayers
	for i := uint64(1); i <= 100; i++ {
		r.Add(Replayer{Filter: i}, stream.Pos(i+1))
	}
	r.TrimTo(10 * replayerBytes)
	if r.Bytes() != 10*replayerBytes {
		t.Errorf("%d bytes are left", r.Bytes())
	}
	for i := uint64(1); i <= 100; i++ {
		if !r.Covers(Replayer{Filter: i}, stream.Pos(i), time.Now()) {
			t.Errorf("the replay of reader %d is forgotten", i)
		}
	}
	if r.Covers(Replayer{Filter: 1}, 95, time.Now()) {
		t.Error("an entry after all forgotten replays counts as replayed")
	}
}
