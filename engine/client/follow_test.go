package client

import (
	"errors"
	"io"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

func blocksOf(r io.Reader) (blocks []block, err error) {
	err = readBlocks(r, func(b block) error {
		blocks = append(blocks, b)
		return nil
	})
	return blocks, err
}

const sampleStream = ": open\nretry: 7\nid: c0\n\nevent: gap\r\ndata:{}\r\nid: c1\r\n\r\ndata: a\ndata: b\n\ndata: torn\nid: c2\n"

// R2763
func TestOnlyCompleteBlocksCount(t *testing.T) {
	got, _ := blocksOf(strings.NewReader(sampleStream))
	want := []block{{id: "c0", retry: 7 * time.Millisecond}, {"gap", "c1", []byte("{}"), 0}, {data: []byte("a\nb")}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

// R2763
func TestBlocksAreBounded(t *testing.T) {
	part := strings.Repeat("x", 1<<20)
	for _, stream := range []string{strings.Repeat(part, 17), strings.Repeat("data: "+part+"\n", 17)} {
		_, err := blocksOf(strings.NewReader(stream))
		if e, ok := errors.AsType[*Error](err); !ok || e.Kind != KindRefused {
			t.Errorf("got %v", err)
		}
	}
}

func TestMemoryForgetsTheOldest(t *testing.T) {
	m := memory[int]{limit: 3}
	for i := range 5 {
		m.remember(&Event{Source: "s", ID: strconv.Itoa(i)}, i)
	}
	_, hasOld := m.find(&Event{Source: "s", ID: "1"})
	_, hasOther := m.find(&Event{ID: "s2"})
	if got, _ := m.find(&Event{Source: "s", ID: "2"}); got != 2 || hasOld || hasOther || len(m.values) != 3 {
		t.Errorf("it holds %v", m.values)
	}
}

func FuzzBlocksDoNotDependOnReads(f *testing.F) {
	f.Add(sampleStream)
	f.Fuzz(func(t *testing.T, stream string) {
		whole, _ := blocksOf(strings.NewReader(stream))
		split, _ := blocksOf(iotest.OneByteReader(strings.NewReader(stream)))
		if !reflect.DeepEqual(whole, split) {
			t.Errorf("%#v and %#v", whole, split)
		}
	})
}
