//go:build linux

package load

import (
	"errors"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/deflate"
)

// gzipStream has the events 0 to 3 as the relay sends them. Event 3 is not compressed.
func gzipStream() []byte {
	return join(
		chunk([]byte(deflate.GzipHeader)),
		chunk(deflate.AppendStored(nil, []byte(": open\n\n"))),
		chunk(new(deflate.Compressor).AppendBlocks(nil, join(sseEvent(0), sseEvent(1), sseEvent(2)))),
		chunk(deflate.AppendStored(nil, sseEvent(3))),
	)
}

// readGzip parses a compressed stream in reads of the given size.
func readGzip(stream []byte, size int, got *found) error {
	var p parser
	p.negotiate([]byte("HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n"), CheckDeflated)
	got.reset()
	for read := range slices.Chunk(stream, size) {
		if err := p.sse(read, &shape{}, got); err != nil {
			return err
		}
	}
	return nil
}

func TestACompressedStreamIsCheckedWhereverItIsSplit(t *testing.T) {
	var got found // shared, as by the consumers of a client
	stream := gzipStream()
	for size := 1; size <= len(stream); size++ {
		if err := readGzip(stream, size, &got); err != nil || !slices.Equal(got.numbers, []int64{0, 1, 2, 3}) {
			t.Fatalf("reads of %d: %v, %v", size, got.numbers, err)
		}
	}
	if n := len(got.inflater.chunks); n != 1 {
		t.Errorf("%d chunks are remembered, want the compressed one", n)
	}
	if err := readGzip(chunk([]byte{0xff, 0xff}), 100, &got); !errors.Is(err, errInflate) {
		t.Errorf("invalid data: %v", err)
	}
}

func FuzzGzipStream(f *testing.F) {
	f.Add(gzipStream(), uint8(7))
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		var whole, cut found
		wholeErr := readGzip(stream, len(stream)+1, &whole)
		cutErr := readGzip(stream, int(size)+1, &cut)
		if !errors.Is(cutErr, wholeErr) || !slices.Equal(cut.numbers, whole.numbers) {
			t.Fatalf("cut: %v, %v; whole: %v, %v", cut.numbers, cutErr, whole.numbers, wholeErr)
		}
	})
}
