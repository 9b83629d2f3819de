//go:build linux

package load

import (
	"slices"
	"testing"
)

func TestPackedEventsCountOnceWhereverTheyAreSplit(t *testing.T) {
	text := []byte(`MSG {"id":"bench-0000000007"}{"id":"bench-00000x0000"} PING "id":"bench-0000000008""id":"bench-0000000009"`)
	for frameBytes := 1; frameBytes <= len(text); frameBytes++ {
		var stream []byte
		for payload := range slices.Chunk(text, frameBytes) {
			stream = append(append(stream, finBit|opBinary, byte(len(payload))), payload...)
			stream = append(stream, finBit|opPong, 1, 'x')
		}
		for _, size := range []int{1, 7, markerBytes, len(stream)} {
			p, got := parser{packed: true}, found{}
			for read := range slices.Chunk(stream, size) {
				if err := p.parse(WebSocket, read, &shape{}, &got); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got.numbers, []int64{7, 8, 9}) || got.corrupt != 1 {
				t.Fatalf("frames of %d bytes, reads of %d: %+v", frameBytes, size, got)
			}
		}
	}
}
