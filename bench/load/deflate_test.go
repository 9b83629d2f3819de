//go:build linux

package load

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// compressedStream has the events 0 to 3. Event 2 is not compressed, and event 3
// comes in two fragments.
func compressedStream(alone bool) (stream []byte) {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestCompression)
	for n := range 4 {
		text := fmt.Appendf(nil, `{"id":"bench-%010d","type":"tool.started","again":"tool.started"}`, n)
		if n == 2 {
			stream = append(append(stream, finBit|opText, byte(len(text))), text...)
			continue
		}
		out.Reset()
		if alone {
			w.Reset(&out)
		}
		_, _ = w.Write(text)
		_ = w.Flush()
		payload, first := out.Bytes()[:out.Len()-4], byte(finBit|deflateBit|opText)
		if n == 3 {
			stream = append(stream, deflateBit|opText, 1, payload[0], finBit|opPong, 0)
			payload, first = payload[1:], finBit|opContinuation
		}
		stream = append(append(stream, first, byte(len(payload))), payload...)
	}
	return stream
}

func negotiated(d Deflate, alone bool) *parser {
	head := "HTTP/1.1 101 OK\r\nSec-WebSocket-Extensions: permessage-deflate"
	if alone {
		head += "; server_no_context_takeover"
	}
	p := new(parser)
	p.negotiate([]byte(head+"\r\n\r\n"), d)
	return p
}

func TestCompressedMessagesAreCheckedOrCountedWhereverTheyAreSplit(t *testing.T) {
	var got found // shared, as by the consumers of a client
	for _, alone := range []bool{false, true} {
		stream := compressedStream(alone)
		for size := 1; size <= len(stream); size++ {
			for d, want := range map[Deflate][]int64{CheckDeflated: {0, 1, 2, 3}, CountDeflated: {2}} {
				p := negotiated(d, alone)
				got.reset()
				for read := range slices.Chunk(stream, size) {
					if err := p.webSocket(read, &shape{}, &got); err != nil {
						t.Fatal(err)
					}
				}
				if !slices.Equal(got.numbers, want) || int(got.unread) != 4-len(want) {
					t.Fatalf("alone %t, reads of %d: %v and %d unread", alone, size, got.numbers, got.unread)
				}
			}
		}
	}
}

func TestBadCompressionIsAnError(t *testing.T) {
	declined := new(parser)
	declined.negotiate([]byte("HTTP/1.1 101 OK\r\n\r\n"), CountDeflated)
	if err := declined.webSocket(compressedStream(true), &shape{}, new(found)); !errors.Is(err, errReserved) {
		t.Errorf("after a declined offer: %v", err)
	}
	invalid := []byte{finBit | deflateBit | opText, 2, 0xff, 0xff}
	if err := negotiated(CheckDeflated, false).webSocket(invalid, &shape{}, new(found)); !errors.Is(err, errInflate) {
		t.Errorf("invalid data: %v", err)
	}
}

func TestOneConsumersRepeatsDoNotHideAnothersLoss(t *testing.T) {
	w := Crowd{tally: NewTally()}
	w.count(&seat{due: 2}, 3)
	w.count(&seat{due: 2}, 1)
	if w.tally.Deliveries != 3 || w.tally.Repeated != 1 {
		t.Errorf("%+v", w.tally)
	}
}

func FuzzCompressedMessages(f *testing.F) {
	f.Add(compressedStream(false), 7)
	f.Fuzz(func(t *testing.T, stream []byte, size int) {
		var whole, pieces found
		wholeErr := negotiated(CheckDeflated, false).webSocket(stream, &shape{}, &whole)
		var err error
		p := negotiated(CheckDeflated, false)
		for read := range slices.Chunk(stream, max(size, 1)) {
			if err == nil {
				err = p.webSocket(read, &shape{}, &pieces)
			}
		}
		if !errors.Is(err, wholeErr) {
			t.Errorf("%v in pieces, but %v as a whole", err, wholeErr)
		}
	})
}
