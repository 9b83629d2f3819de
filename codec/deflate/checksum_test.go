package deflate

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"
)

func TestAddedPartsMakeAValidTrailer(t *testing.T) {
	var sum Sum
	var want []byte
	stream := []byte(GzipHeader)
	for _, n := range []int{1, 0, 7, 256, 70_001} {
		text := bytes.Repeat([]byte{byte(n)}, n)
		stream, want, sum = AppendStored(stream, text), append(want, text...), sum.Add(PartOf(text))
	}
	r, err := gzip.NewReader(bytes.NewReader(AppendEnd(stream, sum)))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		t.Errorf("inflated %d bytes, %v; want %d", len(got), err, len(want))
	}
}
