package aep

import (
	"math"
	"strconv"
	"time"
)

const (
	// Heartbeat is the query parameter, and the member of a hello's
	// capabilities.experimental, that asks for an interval between heartbeats (R3303).
	Heartbeat = "heartbeat_ms"
	// HeartbeatHeader confirms a stream's interval, in milliseconds.
	HeartbeatHeader = "Sluice-Heartbeat-Ms"
)

// The bounds of the interval between heartbeats. The longest is the default.
const (
	MinHeartbeat = time.Second
	MaxHeartbeat = 25 * time.Second
)

// ParseHeartbeat returns the interval for a client that asks for text milliseconds: the
// nearest within the bounds. It returns 0 if text is not a number.
func ParseHeartbeat(text string) time.Duration {
	if text == "" { // the usual case, for which ParseFloat would allocate an error
		return 0
	}
	millis, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(millis) {
		return 0
	}
	millis = max(millis, float64(MinHeartbeat.Milliseconds()))
	millis = min(millis, float64(MaxHeartbeat.Milliseconds()))
	return time.Duration(millis) * time.Millisecond
}
