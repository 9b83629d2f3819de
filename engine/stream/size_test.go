package stream

import (
	"testing"
	"unsafe"
)

func TestEntriesAndFramesKeepTheirSizeClass(t *testing.T) {
	if entry, frame := unsafe.Sizeof(Entry{}), unsafe.Sizeof(Frame{}); entry > 96 || frame > 48 {
		t.Errorf("an Entry takes %d bytes and a Frame %d, want at most 96 and 48", entry, frame)
	}
	if size := unsafe.Sizeof(derived{}); size > 96 { // each live event has one if anybody reads over SSE
		t.Errorf("an entry's derived frames take %d bytes besides their own, want at most 96", size)
	}
}
