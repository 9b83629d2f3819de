package hub

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

func greetedSocket() *Socket {
	k := new(Socket)
	k.Greeting.Store(new(aep.Hello))
	return k
}

// TestListingReleasesTheRegistry: loops can greet and close sockets during a long
// listing, and two listings do not see each other.
func TestListingReleasesTheRegistry(t *testing.T) {
	const count = 3*registryStride + 1
	var r Registry
	for range count {
		r.Add(greetedSocket())
	}
	place := new(Socket)
	r.Add(place)
	list, more := r.listAfter(place, nil)
	if len(list) != registryStride {
		t.Fatalf("%d sockets under one lock", len(list))
	}
	r.Remove(place.next)
	r.Remove(place.prev)
	if n := len(r.Greeted()); n != count-2 {
		t.Errorf("a second listing has %d sockets, want %d", n, count-2)
	}
	for r.Add(greetedSocket()); more; {
		list, more = r.listAfter(place, list)
	}
	r.Remove(place)
	if len(list) != count-1 || r.count != count-1 {
		t.Errorf("%d sockets are listed and %d counted, want %d", len(list), r.count, count-1)
	}
}
