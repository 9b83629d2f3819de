package derived_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// wantItems checks the bucket's items, each as its fleet, and "!" after that of an erasure.
// The extent has no fleet.
func (c memoryCluster) wantItems(want ...string) {
	c.t.Helper()
	items, _, err := c.bucket.Open().Read(c.t.Context())
	var got []string
	for _, it := range items {
		if it.Kind == history.ItemErasure {
			it.Fleet += "!"
		}
		got = append(got, it.Fleet)
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		c.t.Fatalf("the bucket has %q, want %q; error %v", got, want, err)
	}
}

func (r *rig) eraseFleet(fleet string) {
	r.t.Helper()
	if err := r.tryErase(fleet); err != nil {
		r.t.Fatal(err)
	}
}

// Covers R3941.
func TestAnErasureTakesTheRoomOfItsOwnFleetFirst(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		first.submit(history.Record{Fleet: "red", Session: "s", Text: []byte(usageEvent(1, 5, "1"))})
		time.Sleep(time.Minute)
		c.bucket.Fill(history.ErrBucketFull)
		first.eraseFleet("red")
		c.wantItems("", "blue", "blue", "red!")
	})
}

// Covers R3942.
func TestAnErasureNeverTakesTheRoomOfAnotherFleet(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		time.Sleep(time.Minute)
		c.bucket.Fill(history.ErrBucketFull)
		first.eraseFleet("green")
		c.wantItems("blue", "blue", "green!") // a day and its receipts
		if err := first.tryErase("red"); !errors.Is(err, history.ErrBucketFull) || !strings.Contains(err.Error(), "max_bytes") {
			t.Errorf("error %v, want one that names the remedy", err)
		}
		time.Sleep(time.Minute) // the node tries again by itself
		c.wantItems("blue", "blue", "green!")

		c.bucket.Fill(nil)
		time.Sleep(time.Minute)
		c.wantItems("", "blue", "blue", "green!", "red!")
		c.log.Trim()
		c.join(c.log).wantTokens(100)
	})
}

// Covers R3942.
func TestTheExtentStaysInAFullAccount(t *testing.T) {
	withCluster(t, func(c memoryCluster, first *rig) {
		c.bucket.Fill(errors.Join(history.ErrBucketFull, history.ErrStorageFull))
		if err := first.tryErase("red"); !errors.Is(err, history.ErrStorageFull) {
			c.t.Errorf("error %v", err)
		}
		time.Sleep(time.Minute)
		c.wantItems("", "blue", "blue")
	})
}
