package serve

import (
	"maps"
	"sync"
	"testing"
)

func TestRouteCountsFromManyGoroutines(t *testing.T) {
	r := NewRoute("/a", 503)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for _, status := range []int{200, 401, 200} {
				r.count(status)
			}
		})
	}
	wg.Wait()
	if got := maps.Collect(r.Counts()); !maps.Equal(got, map[int]int64{200: 16, 401: 8, 503: 0}) {
		t.Errorf("counts are %v", got)
	}
	if n := testing.AllocsPerRun(100, func() { r.count(401) }); n != 0 {
		t.Errorf("%v allocations per response", n)
	}
}

func TestUnavailableIsCounted(t *testing.T) {
	routes := map[string]*Route{"/a": NewRoute("/a"), "": NewRoute("other")}
	cfg := Config{Route: func(path []byte) *Route { return routes[string(path)] }}
	cfg.Unavailable([]byte("GET /a?b HTTP/1.0\r\n\r\n"), "full")
	cfg.Unavailable(nil, "full")
	for _, r := range routes {
		if got := maps.Collect(r.Counts()); !maps.Equal(got, map[int]int64{503: 1}) {
			t.Errorf("%s: counts are %v", r.Name, got)
		}
	}
}
