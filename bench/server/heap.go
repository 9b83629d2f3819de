package server

import (
	"errors"
	"regexp"
	"strconv"

	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// inUsePattern finds two of the runtime's statistics at the end of a heap profile.
var inUsePattern = regexp.MustCompile(`(?m)^# (?:HeapInuse|Stack) = (\d{1,18})\b`)

// BytesInUse collects the garbage of a relay, or of a peer with Spec.Profiler, and returns what
// its heap and its goroutines' stacks then take. Resident memory would favour the relay, which
// alone returns its garbage to the system soon after a burst of connections.
func (s *Server) BytesInUse() (total int64, err error) {
	pprof := process.Relay{Admin: "127.0.0.1:" + s.pprofPort}
	if err := pprof.Collect(); err != nil { // the second collection empties the pools
		return 0, err
	}
	page, err := pprof.Page("/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		return 0, err
	}
	found := inUsePattern.FindAllSubmatch(page, -1)
	if len(found) != 2 {
		return 0, errors.New("its heap profile lacks the runtime's statistics")
	}
	for _, match := range found {
		bytes, _ := strconv.ParseInt(string(match[1]), 10, 64) // the pattern has checked it
		total += bytes
	}
	return total, nil
}
