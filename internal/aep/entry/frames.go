package entry

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// TextFrame returns a JSON text as one WebSocket text frame.
func TextFrame(json []byte) []byte {
	return wsframe.AppendText(make([]byte, 0, wsframe.HeaderLen(len(json))+len(json)), json)
}

// SocketText returns the payload of a whole unmasked frame.
func SocketText(frame []byte) []byte {
	switch frame[1] & 0x7f {
	case 127:
		return frame[10:]
	case 126:
		return frame[4:]
	}
	return frame[2:]
}

// appendSSE appends one event as an SSE message, whole in one chunk where the
// stream is chunked (R272, R272a, R273).
func appendSSE(dst []byte, ev *aep.Event, text []byte, chunked bool) []byte {
	var id []byte
	if seq, ok := ev.Seq(); ok {
		id, _ = sse.AppendID(nil, ev.Session(), ev.Epoch(), seq)
	}
	if !chunked {
		return sse.AppendEvent(dst, ev.Type(), text, id)
	}
	return http1.AppendChunk(dst, sse.AppendEvent(nil, ev.Type(), text, id))
}

// AppendCursorEvent appends the frame of an event for a reader that resumes by a cursor into
// the stored history. Over SSE, the message has no event name, and its id is the cursor at, or
// is left out if at is zero (R834).
func AppendCursorEvent(dst []byte, wire int, text []byte, at history.Cursor) []byte {
	if wire == WireSocket {
		return wsframe.AppendText(dst, text)
	}
	return appendBlock(dst, wire, "", text, at)
}

// AppendCursor appends a frame that only moves the reader's cursor.
func AppendCursor(dst []byte, wire int, at history.Cursor) []byte {
	if wire == WireSocket {
		return wsframe.AppendText(dst, append(at.Append([]byte(`{"type":"cursor","cursor":"`)), `"}`...))
	}
	block := append(at.Append([]byte("id: ")), "\n\n"...)
	if wire == WireCursorChunked {
		return http1.AppendChunk(dst, block)
	}
	return append(dst, block...)
}

// AppendGap appends the notice that tells a reader with a cursor why events may be missing,
// and where delivery goes on (R832).
func AppendGap(dst []byte, wire int, why history.Gap, next history.Cursor) []byte {
	notice := append(next.Append([]byte(`{"type":"gap","reason":"`+why+`","cursor":"`)), `"}`...)
	if wire == WireSocket {
		return wsframe.AppendText(dst, notice)
	}
	return appendBlock(dst, wire, "gap", notice, next)
}

func appendBlock(dst []byte, wire int, name string, data []byte, at history.Cursor) []byte {
	var id []byte
	if at.Kind != 0 {
		var buf [64]byte
		id = at.Append(buf[:0])
	}
	if wire != WireCursorChunked {
		return sse.AppendEvent(dst, name, data, id)
	}
	// Build the block behind dst, and then the chunk behind that, to save a buffer.
	start := len(dst)
	dst = sse.AppendEvent(dst, name, data, id)
	end := len(dst)
	dst = http1.AppendChunk(dst, dst[start:end])
	return append(dst[:start], dst[end:]...)
}

// AppendMessage appends JSON as a WebSocket frame or as an unnamed SSE message.
func AppendMessage(dst []byte, wire int, json []byte) []byte {
	switch wire {
	case WireSocket:
		return wsframe.AppendText(dst, json)
	case WireChunked:
		return http1.AppendChunk(dst, sse.AppendEvent(nil, "", json, nil))
	}
	return sse.AppendEvent(dst, "", json, nil)
}
