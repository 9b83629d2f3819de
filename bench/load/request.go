package load

import (
	"encoding/binary"
	"fmt"
)

// Upgrade returns a WebSocket request for path, with a bearer token unless that is empty.
func Upgrade(path, token string) []byte {
	request := fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n", path)
	if token != "" {
		request = append(request, "Authorization: Bearer "+token+"\r\n"...)
	}
	return append(request, "\r\n"...)
}

// AppendPostHead appends the head of a request that posts that many events, one on each line.
func AppendPostHead(dst []byte, events, bodyBytes int) []byte {
	kind := "application/x-ndjson"
	if events == 1 {
		kind = "application/json"
	}
	return fmt.Appendf(dst, "POST /events HTTP/1.1\r\nHost: 127.0.0.1\r\nAEP-Version: 0.1\r\nContent-Type: %s\r\n"+
		"Content-Length: %d\r\n\r\n", kind, bodyBytes)
}

// Messages returns a client's WebSocket text messages.
func Messages(texts ...string) (frames []byte) {
	for _, text := range texts {
		frames = AppendMessage(frames, text)
	}
	return frames
}

// AppendMessage appends a client's WebSocket text message.
func AppendMessage[T string | []byte](dst []byte, text T) []byte {
	return append(AppendHeader(dst, len(text)), text...)
}

// AppendBinary appends a client's binary WebSocket message.
func AppendBinary(dst, data []byte) []byte {
	const finalBinary = 0x82
	first := len(dst)
	dst = AppendMessage(dst, data)
	dst[first] = finalBinary
	return dst
}

// AppendHeader appends the header of a client's text message of n bytes. A zero mask leaves the
// payload unchanged, and costs the server as much as any other (RFC 6455, section 5.3).
func AppendHeader(dst []byte, n int) []byte {
	const finalText, masked = 0x81, 0x80
	dst = append(dst, finalText)
	switch {
	case n < 126:
		dst = append(dst, masked|byte(n))
	case n < 1<<16:
		dst = binary.BigEndian.AppendUint16(append(dst, masked|126), uint16(n))
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, masked|127), uint64(n))
	}
	return append(dst, 0, 0, 0, 0)
}
