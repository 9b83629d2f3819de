package hub

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Socket is what its fleet knows of a WebSocket. It is embedded in the connection's state.
type Socket struct {
	// Atomic.
	Greeting      atomic.Pointer[aep.Hello] // nil before hello; may be shared between sockets
	Subscriptions atomic.Int32

	// Owned by the socket's loop.
	FilterBytes int32 // of all subscriptions

	// Guarded by the registry's lock.
	prev, next *Socket
}

// Listed returns k, also as the method of a type that embeds it.
func (k *Socket) Listed() *Socket { return k }

// isPlace reports whether k is not a real socket, but the placeholder with which Greeted marks
// its position in the list while it has released the lock.
func (k *Socket) isPlace() bool { return k.Greeting.Load() == nil }

// registryStride is how many sockets Greeted visits before it releases the lock, which takes
// about 0.1 ms. The loops need that lock for each hello and each close.
const registryStride = 1024

// Registry lists a fleet's sockets that finished hello. Any goroutine.
type Registry struct {
	mu sync.Mutex
	// Guarded by mu: a list, linked by the sockets' prev and next.
	first *Socket
	count int
}

// Add lists a socket that is not listed.
func (r *Registry) Add(k *Socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k.next = r.first
	if k.next != nil {
		k.next.prev = k
	}
	r.first = k
	r.count++
}

// Remove takes a socket off the list. One that is not listed is left alone.
func (r *Registry) Remove(k *Socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.prev != nil || r.first == k {
		r.unlinkLocked(k)
		r.count--
	}
}

func (r *Registry) unlinkLocked(k *Socket) {
	if k.prev != nil {
		k.prev.next = k.next
	} else {
		r.first = k.next
	}
	if k.next != nil {
		k.next.prev = k.prev
	}
	k.prev, k.next = nil, nil
}

// Greeted lists the sockets, the newest first. Those that come or go meanwhile may
// be missing.
func (r *Registry) Greeted() []*Socket {
	r.mu.Lock()
	count := r.count
	r.mu.Unlock()
	list, place := make([]*Socket, 0, count), new(Socket)
	r.Add(place)
	defer r.Remove(place)
	for more := true; more; {
		list, more = r.listAfter(place, list)
	}
	return list
}

// listAfter appends to list up to registryStride sockets that follow the placeholder place,
// and moves the placeholder behind them. It reports whether more sockets follow.
func (r *Registry) listAfter(place *Socket, list []*Socket) (_ []*Socket, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := place
	for n := 0; n < registryStride && last.next != nil; n++ {
		last = last.next
		if !last.isPlace() {
			list = append(list, last)
		}
	}
	if last.next == nil {
		return list, false
	}
	r.unlinkLocked(place)
	place.prev, place.next = last, last.next
	place.next.prev, last.next = place, place
	return list, true
}
