package firehose

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/dagcbor"
)

// A batch is frames that are concatenated and published in one request (R4290).
const (
	// MaxBatchBytes is also the default limit of common reverse proxies.
	MaxBatchBytes = 1 << 20
	// MaxBatchFrames bounds the work of one request, and its response.
	MaxBatchFrames = 1024
)

// ErrNotFrame means that a header or body is not a map (F9, F14).
var ErrNotFrame = errors.New("not a frame: header and body must be maps")

// FrameLength returns the length of the first of the concatenated frames in b. The
// error is dagcbor.ErrTruncated if the frame is incomplete; any other means that it
// is invalid. It checks the encoding, and no fields.
func FrameLength(scan *dagcbor.Scanner, b []byte) (int, error) {
	body, err := mapEnd(scan, b, 0)
	if err != nil {
		return 0, err
	}
	return mapEnd(scan, b, body)
}

// mapEnd returns where the map at b[at:] ends.
func mapEnd(scan *dagcbor.Scanner, b []byte, at int) (int, error) {
	if at < len(b) && dagcbor.MajorOf(b[at:]) != dagcbor.Map {
		return 0, ErrNotFrame
	}
	end, _, err := scan.Value(b, at)
	return end, err
}
