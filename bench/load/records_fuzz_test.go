//go:build linux

package load

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"testing"
)

// FuzzRecords seals a ticket, a text and an alert, and opens them in pieces of any
// size. The text itself is no valid record.
func FuzzRecords(f *testing.F) {
	f.Add([]byte("event\x00"), uint8(0))
	f.Add([]byte("\x17\x03\x03\xff\xff"), uint8(9))
	f.Add([]byte("\x17\x03\x03\x00\x01x"), uint8(200))
	f.Fuzz(func(t *testing.T, text []byte, size uint8) {
		text = text[:min(len(text), 1<<14)]
		r := records{secret: make([]byte, 32)}
		if err := r.start(); err != nil {
			t.Fatal(err)
		}
		var stream, got []byte
		for seq, content := range []byte{22, contentData, contentAlert} {
			nonce, inner := r.iv, append(slices.Clone(text), content, 0)
			nonce[nonceBytes-1] ^= byte(seq)
			head := binary.BigEndian.AppendUint16([]byte{contentData, 3, 3}, uint16(len(inner)+r.aead.Overhead()))
			stream = r.aead.Seal(append(stream, head...), nonce[:], inner, head)
		}
		var n int
		var err error
		buf := make([]byte, len(stream))
		for piece := range slices.Chunk(stream, int(size)+1) {
			n, err = r.open(buf, join(r.partial, piece))
			got = append(got, buf[:n]...)
		}
		if err != io.EOF || !bytes.Equal(got, text) {
			t.Errorf("%q, %v; want %q and the end", got, err, text)
		}
		if n, _ := r.open(buf, text); n > 0 {
			t.Errorf("%q opens", text)
		}
	})
}
