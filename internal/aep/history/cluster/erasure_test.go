package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Covers R3545.
func TestAnErasureCancelsItsFleetsEarlierItems(t *testing.T) {
	summary := func(fleet, name string) history.Item {
		return history.Item{ItemKey: history.ItemKey{Kind: history.ItemSummary, Fleet: fleet, Name: name}, Data: []byte{1}}
	}
	data, firstErr := appendBlocks(nil, []history.Item{summary("blue", "old"), summary("red", "kept")})
	data, secondErr := appendBlocks(data, []history.Item{history.Erasure{Batch: 5}.Item("blue"), summary("blue", "new")})
	items, err := decodeBlocks(data)
	var names []string
	for _, it := range items {
		names = append(names, it.Fleet+"/"+it.Name)
	}
	slices.Sort(names)
	if err := errors.Join(firstErr, secondErr, err); err != nil || !slices.Equal(names, []string{"blue/", "blue/new", "red/kept"}) {
		t.Errorf("the chain has %v; error %v", names, err)
	}
}

// Covers R3548.
func TestAnOlderNodeCountsUntilItIsSilent(t *testing.T) {
	l := &Log{nodes: &Nodes{id: "new", interval: time.Hour, known: map[string]*presence{}}}
	if l.CheckReaders(history.Version) == nil {
		t.Error("a node that has heard no heartbeat vouches for the others")
	}
	f := func(heartbeat string, want error) {
		l.nodes.heard([]byte(heartbeat), time.Now())
		if err := l.CheckReaders(history.Version); !errors.Is(err, want) {
			t.Errorf("after %s: %v, want %v", heartbeat, err, want)
		}
	}
	f(string(l.nodes.beat(0, offer{})), nil)
	f(`{"id":"old","version":"1.2.0","saves":true}`, history.ErrOlderNode)
	f(`{"id":"old","version":"1.2.0","leaving":true}`, history.ErrOlderNode)
	for beat := range silentBeats {
		l.nodes.heard(l.nodes.beat(0, offer{}), time.Now().Add(time.Duration(beat+1)*time.Hour))
	}
	if err := l.CheckReaders(history.Version); err != nil {
		t.Errorf("after the older node has fallen silent: %v", err)
	}
}
