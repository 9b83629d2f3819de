package aepserver

import "sync"

// registryStride is how many sockets a listing visits while it holds the lock that
// loops need for each hello and close: about 0.1 ms.
const registryStride = 1024

// registry lists the sockets that finished hello. Any goroutine.
type registry struct {
	mu sync.Mutex
	// Guarded by mu: a list, linked by the sockets' prev and next.
	first *socket
	count int
}

// add lists a socket that is not listed.
func (r *registry) add(k *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.next = r.first; k.next != nil {
		k.next.prev = k
	}
	r.first = k
	r.count++
}

// remove takes a socket off the list. One that is not listed is left alone.
func (r *registry) remove(k *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.prev != nil || r.first == k {
		r.unlinkLocked(k)
		r.count--
	}
}

func (r *registry) unlinkLocked(k *socket) {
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

// greeted lists the sockets, the newest first. Those that come or go meanwhile may
// be missing.
func (r *registry) greeted() []*socket {
	r.mu.Lock()
	count := r.count
	r.mu.Unlock()
	list, place := make([]*socket, 0, count), &socket{isPlace: true}
	r.add(place)
	defer r.remove(place)
	for more := true; more; {
		list, more = r.listAfter(place, list)
	}
	return list
}

// listAfter appends up to registryStride sockets that follow place, and moves place
// behind them. It reports whether others follow.
func (r *registry) listAfter(place *socket, list []*socket) (_ []*socket, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := place
	for n := 0; n < registryStride && last.next != nil; n++ {
		if last = last.next; !last.isPlace {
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
