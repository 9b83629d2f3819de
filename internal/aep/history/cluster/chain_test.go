package cluster

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats.go"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

func item(name string, data []byte) history.Item {
	return history.Item{ItemKey: history.ItemKey{Kind: history.ItemSummary, Fleet: "f\x00", Name: name}, Data: data}
}

func byKey(items []history.Item) map[history.ItemKey][]byte {
	m := make(map[history.ItemKey][]byte)
	for _, item := range items {
		m[item.ItemKey] = item.Data
	}
	return m
}

// erasuresFirst orders items as a save does, because an erasure cancels the items before it.
func erasuresFirst(items []history.Item) []history.Item {
	var erasures, others []history.Item
	for _, item := range items {
		if item.Kind == history.ItemErasure {
			erasures = append(erasures, item)
		} else {
			others = append(others, item)
		}
	}
	return append(erasures, others...)
}

// R1620
func FuzzChain(f *testing.F) {
	some, _ := appendBlocks(nil, []history.Item{item("a", []byte("one")), item("b", []byte{}), item("c", nil)})
	blocks := some[0]
	sealed, _ := link{Last: true}.seal(blocks)
	f.Add(blocks)
	f.Add(sealed)
	erased, _ := appendBlocks(nil, []history.Item{history.Erasure{}.Item("f\x00"), item("a", []byte("one"))})
	f.Add(erased[0])
	f.Add([]byte("\x04\x01f\x01a\x01\x01x"))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := message{messageID: messageID{number: 9}, header: nats.Header{headerKind: {kindCheckpoint}}, data: data}
		if p, err := openPiece(m); err == nil && (p.Previous >= 9 || !bytes.HasSuffix(data, p.data)) {
			t.Fatalf("opened %+v", p)
		}
		//lint:ignore SA1019 the stored format is s2
		for _, blocks := range [][]byte{data, appendField(nil, s2.Encode(nil, data))} {
			items, err := decodeBlocks(pieces{blocks[:len(blocks)/2], blocks[len(blocks)/2:]})
			if err != nil {
				if !errors.Is(err, history.ErrDamaged) {
					t.Fatal(err)
				}
				continue
			}
			again, _ := appendBlocks(nil, erasuresFirst(items))
			if got, err := decodeBlocks(again); err != nil || !reflect.DeepEqual(byKey(got), byKey(items)) {
				t.Fatalf("decoded %v with error %v, want %v", got, err, items)
			}
		}
	})
}

// Covers R4480.
func TestALargePartIsPackedInSmallBlocks(t *testing.T) {
	var items []history.Item
	for i := range 50 {
		items = append(items, item(string(rune('a'+i)), make([]byte, blockBytes/10)))
	}
	blocks, err := appendBlocks(nil, items)
	if err != nil || len(blocks) != 5 {
		t.Fatalf("%d blocks, %v", len(blocks), err)
	}
	var cut pieces // so that even a block's length spans pieces
	for rest := pieces(blocks); len(rest) > 0; rest.skip(1) {
		cut = append(cut, rest.peek(1))
	}
	if got, err := decodeBlocks(cut); err != nil || !reflect.DeepEqual(byKey(got), byKey(items)) {
		t.Errorf("%d of %d items come back, %v", len(got), len(items), err)
	}
}
