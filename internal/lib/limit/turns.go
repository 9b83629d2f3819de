package limit

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	// A Turns remembers at most roomCount * roomTickets senders of each kind, in about
	// 25 MiB if all rooms are full (LIMIT-6).
	roomCount   = 32
	roomTickets = 4096
	// evictionSample is how many tickets a full room compares to find one to drop.
	evictionSample = 8

	// minRetry is how long a request must stay away to count as having waited. Retry-After
	// is at least a second, and the rest is slack for a loop's stale clock.
	minRetry = 500 * time.Millisecond
	// socketPause is how much later than necessary a waiting socket may try again.
	socketPause = time.Second
	// maxSocketTurn is the most that a socket sends in one turn, as time at the full rate.
	maxSocketTurn = 100 * time.Millisecond
	// maxQueue is the longest queue that a sender may join at once; see ticket.reserve.
	maxQueue = 10 * time.Second
)

// kind is how a sender waits. Each kind has its own queue, so that a request does not
// wait for a thousand sockets.
type kind uint8

const (
	request kind = iota // is told when to come back
	socket              // tries again and again
	kinds
)

// grace is how late a sender may come back and still have its ticket.
var grace = [kinds]time.Duration{request: time.Minute, socket: 15 * time.Second}

// Message identifies what asks for admission, so that its retry is recognised.
type Message struct {
	// Socket is a pointer that identifies the connection, or nil for a request.
	Socket any
	// Source and ID identify a request, such as by the session and id of its first event.
	Source, ID string
	// Urgent lets it use the small allowance that each bucket has beyond its rate.
	Urgent bool
}

func (m *Message) kind() kind {
	if m.Socket != nil {
		return socket
	}
	return request
}

func (m *Message) hash(group uint64) (source, sender uint64) {
	if m.Socket != nil {
		return 0, maphash.Comparable(hashSeed, m.Socket)
	}
	source = maphash.String(hashSeed, m.Source)
	return source, maphash.Comparable(hashSeed, [...]uint64{group, source, maphash.String(hashSeed, m.ID)})
}

// Turns admits messages under several rates at once, and shares each rate among those
// who wait for it. The zero value is ready to use. Any goroutine.
//
// A token bucket alone starves senders: whoever asks most often, and for least, takes
// each token as it appears. So a sender that is refused gets a ticket:
//
//	every bucket has enough               -> pass
//	first refusal                         -> remember the sender, and say how long to wait
//	it has waited, and is refused again   -> reserve the next free turn in every bucket
//	its turn has come                     -> pass, and put the buckets into debt
//
// Tokens are borrowed at the turn and not set aside before it, so a sender that never
// comes back wastes none of the rate. The debt then holds back those who have not waited.
// Turns are spaced by their cost, which bounds that debt. Only a sender that has waited
// reserves one, so a noisy sender that ignores refusals does not lengthen the queue.
type Turns struct{ rooms [roomCount]room }

// room has the tickets of the groups that hash to it.
type room struct {
	mu sync.Mutex // taken before that of a Buckets

	// Guarded by mu.
	tickets [kinds]map[uint64]ticket
	expires time.Duration // of the last ticket
}

// Admit takes all charges, or none. It then returns the index of the first charge that is
// refused, and how long to wait, which is above 0. group is whose message it is, such as a
// fleet; calls for one group run one at a time. If it is empty, the last bucket stands in for
// it. Without a refusal it allocates only when a
// table of buckets grows.
func (t *Turns) Admit(group string, m Message, charges []Charge, now time.Time) (refused int, wait time.Duration) {
	a := attempt{charges: charges, at: sinceOrigin(now), kind: m.kind(), urgent: m.Urgent}
	var last *Charge
	for i := range a.limits {
		last = &charges[i]
		a.cost = max(a.cost, last.cost)
		a.rates += last.rate
	}
	if last == nil {
		return 0, 0
	}
	a.group = maphash.String(hashSeed, group)
	if group == "" {
		a.group = maphash.Bytes(hashSeed, last.key[:])
	}
	a.source, a.sender = m.hash(a.group)
	r := &t.rooms[a.group%roomCount]
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.at > r.expires {
		clear(r.tickets[:]) // frees the maps
	}
	refused, wait = a.check()
	if wait == 0 {
		a.take(m.Urgent)
		r.notePassLocked(&a)
		return 0, 0
	}
	wait = r.waitLocked(&a, wait)
	if wait == 0 {
		a.take(false)
	}
	return refused, wait
}

// attempt is one call of Admit.
type attempt struct {
	charges               []Charge
	at                    time.Duration
	kind                  kind
	urgent                bool
	group, source, sender uint64        // hashes; sender is the key of the ticket
	cost                  time.Duration // the highest of the charges
	rates                 float64       // their sum, which grows if one is raised
}

// limits yields the index of each charge that has a limit.
func (a *attempt) limits(yield func(int) bool) {
	for i := range a.charges {
		if a.charges[i].buckets != nil && !yield(i) {
			return
		}
	}
}

// check returns the first charge that must wait, and the longest wait.
func (a *attempt) check() (refused int, wait time.Duration) {
	for i := range a.limits {
		if wait == 0 {
			refused = i
		}
		wait = max(wait, a.charges[i].check(a.kind, a.urgent))
	}
	return refused, wait
}

func (a *attempt) take(urgent bool) {
	for i := range a.limits {
		a.charges[i].take(urgent)
	}
}

// notePassLocked ends the wait of a sender that needed no turn. A socket keeps its turn
// for a later message, so that it never has two in the queue.
func (r *room) notePassLocked(a *attempt) {
	tickets := r.tickets[a.kind]
	if len(tickets) == 0 {
		return
	}
	if a.kind == request {
		delete(tickets, a.sender)
	} else if t := tickets[a.sender]; t.waiting {
		t.waiting = false
		tickets[a.sender] = t
	}
}

// waitLocked handles a message that the buckets would grant after wait. It returns how long
// the sender must wait, or 0 if it may pass in its turn.
func (r *room) waitLocked(a *attempt, wait time.Duration) time.Duration {
	k, sender := a.kind, a.sender
	t, found := r.tickets[k][sender]
	// After a rate was raised, a turn that was reserved before is too late.
	if !found || a.at > t.expires || a.rates > t.rates {
		t = ticket{group: uint32(a.group >> 32), source: uint32(a.source), rates: a.rates}
	}
	wait = t.advance(a, wait)
	if wait == 0 && k == request {
		delete(r.tickets[k], sender)
		return 0
	}
	t.expires = a.at + wait + grace[k]
	if r.tickets[request] == nil && r.tickets[socket] == nil {
		r.expires = t.expires
	}
	if found || r.makeRoomLocked(k, &t, a.at) {
		r.tickets[k][sender] = t
		r.expires = max(t.expires, r.expires)
	}
	return wait
}

// makeRoomLocked reports whether a new ticket fits, and drops another if it must.
func (r *room) makeRoomLocked(k kind, newcomer *ticket, at time.Duration) bool {
	if r.tickets[k] == nil {
		r.tickets[k] = map[uint64]ticket{}
	}
	if len(r.tickets[k]) < roomTickets {
		return true
	}
	var victim uint64
	var best, sampled int
	for sender, t := range r.tickets[k] { // starts at a random place
		if rank := t.evictionRank(newcomer, at); rank > best {
			victim, best = sender, rank
		}
		sampled++
		if sampled == evictionSample {
			break
		}
	}
	if best == 0 {
		return false
	}
	delete(r.tickets[k], victim)
	return true
}
