package serve

import (
	"iter"
	"strconv"
	"sync/atomic"
)

// Route counts the responses to one kind of request by status. Only the first
// response with a status allocates. Any goroutine.
type Route struct {
	// Name is fixed text, never a client's path. Immutable.
	Name string

	first atomic.Pointer[statusCount]
}

// statusCount is an element of a list that grows only at its end. The statuses
// that the handlers use bound its length.
type statusCount struct {
	status int
	label  string // "401 /stream"
	count  atomic.Int64
	next   atomic.Pointer[statusCount]
}

// NewRoute returns a route that reports the given statuses even before they occur.
func NewRoute(name string, statuses ...int) *Route {
	r := &Route{Name: name}
	for _, status := range statuses {
		r.counter(status)
	}
	return r
}

// Counts yields each status and its number of responses.
func (r *Route) Counts() iter.Seq2[int, int64] {
	return func(yield func(int, int64) bool) {
		s := r.first.Load()
		for s != nil && yield(s.status, s.count.Load()) {
			s = s.next.Load()
		}
	}
}

func (r *Route) counter(status int) *statusCount {
	for link := &r.first; ; {
		switch s := link.Load(); {
		case s == nil:
			link.CompareAndSwap(nil, &statusCount{status: status, label: strconv.Itoa(status) + " " + r.Name})
		case s.status == status:
			return s
		default:
			link = &s.next
		}
	}
}

// count counts a response and returns a label of its status and route. A nil
// route counts nothing.
func (r *Route) count(status int) (label string) {
	if r == nil {
		return "request"
	}
	s := r.counter(status)
	s.count.Add(1)
	return s.label
}

// routeOf returns the Route configured for path, or nil.
func (cfg *Config) routeOf(path []byte) *Route {
	if cfg.Route == nil {
		return nil
	}
	return cfg.Route(path)
}
