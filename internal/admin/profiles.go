package admin

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"strconv"
	"strings"
	"sync"
)

const (
	profilePrefix = "/debug/pprof/"

	// maxProfileSeconds bounds a profile that is taken over time (ADMIN-2).
	maxProfileSeconds = 300

	// maxSymbolBytes bounds the body of a symbol lookup.
	maxSymbolBytes = 1 << 20

	// Sampling rates while a block or mutex profile is requested: one sample per
	// this many blocked nanoseconds, and per this many contentions.
	blockNanoseconds = 10_000
	mutexFraction    = 10

	textSampled   = "This profile is sampled only on request: add ?seconds=30.\n"
	textSeconds   = "seconds must be a number up to 300 (fixed limit).\n"
	textCrossSite = "This page does not answer other web sites.\n"
)

// addProfiles registers the net/http/pprof pages, except cmdline, because flags
// may hold secrets, and pprof's index, which links to it.
func addProfiles(pages map[string]page) {
	add := func(name string, h http.Handler, about string, methods ...string) {
		pages[profilePrefix+name] = page{append(readOnly[:2:2], methods...), about, profile(h)}
	}
	add("profile", http.HandlerFunc(pprof.Profile), "CPU; ?seconds=30")
	add("trace", http.HandlerFunc(pprof.Trace), "execution trace; ?seconds=1")
	add("symbol", http.HandlerFunc(pprof.Symbol), "names of program counters", http.MethodPost)
	add("allocs", pprof.Handler("allocs"), "all allocations so far")
	add("block", sampled("block", func(on bool) { runtime.SetBlockProfileRate(rate(on, blockNanoseconds)) }),
		"where goroutines waited; ?seconds=30")
	add("goroutine", pprof.Handler("goroutine"), "stacks of all goroutines; ?debug=2")
	add("goroutineleak", pprof.Handler("goroutineleak"), "goroutines that nothing can wake, found by a collection; ?debug=1")
	add("heap", pprof.Handler("heap"), "live allocations; ?gc=1 collects first")
	add("mutex", sampled("mutex", func(on bool) { runtime.SetMutexProfileFraction(rate(on, mutexFraction)) }),
		"holders of contended locks; ?seconds=30")
	add("threadcreate", pprof.Handler("threadcreate"), "where threads were created")

	index := func(w http.ResponseWriter, _ *http.Request) {
		var b strings.Builder
		b.WriteString("go tool pprof http://<this address>" + profilePrefix + "profile\n\n")
		writeIndex(&b, pages, profilePrefix)
		writeText(w, http.StatusOK, b.String())
	}
	pages[profilePrefix] = page{readOnly, "", index}
	pages[strings.TrimSuffix(profilePrefix, "/")] = page{readOnly, "profiles", index}
}

// profile guards an expensive page. A foreign web site could trigger it, though
// not read it, so such requests are refused by their Sec-Fetch-Site header.
func profile(h http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
			writeText(w, http.StatusForbidden, textCrossSite)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxSymbolBytes)
		if text := r.URL.Query().Get("seconds"); text != "" {
			// Not "seconds > max": that lets a NaN pass.
			seconds, err := strconv.ParseFloat(text, 64)
			if err != nil || !(seconds >= 0 && seconds <= maxProfileSeconds) {
				writeText(w, http.StatusBadRequest, textSeconds)
				return
			}
		}
		// The package extends the write deadline by itself.
		h.ServeHTTP(w, r)
	}
}

// sampled serves a profile that the runtime records only on demand; turn
// switches recording on and off. Requests may overlap.
func sampled(name string, turn func(on bool)) http.Handler {
	var mu sync.Mutex
	asking := 0
	count := func(by int) {
		mu.Lock()
		defer mu.Unlock()
		asking += by
		turn(asking > 0)
	}
	h := pprof.Handler(name)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s := r.URL.Query().Get("seconds"); s == "" || s == "0" {
			writeText(w, http.StatusBadRequest, textSampled)
			return
		}
		count(1)
		defer count(-1)
		h.ServeHTTP(w, r)
	})
}

func rate(on bool, v int) int {
	if on {
		return v
	}
	return 0
}
