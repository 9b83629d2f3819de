package fields

import (
	"encoding/binary"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"
)

type sample struct {
	n     int64
	small uint8
	hash  uint64
	flag  bool
	text  string
	list  []uint32
	next  *sample
}

func describe(c *Codec, s *sample) {
	Number(c, &s.n)
	Number(c, &s.small)
	c.Hash(&s.hash)
	c.Bool(&s.flag)
	Text(c, &s.text)
	List(c, &s.list, Number)
	Optional(c, &s.next, describe)
}

func write(s sample) []byte { return Write(1, func(c *Codec) { describe(c, &s) }) }

func read(record []byte) (s sample, err error) {
	err = Read(record, 1, func(c *Codec) { describe(c, &s) })
	return s, err
}

var full = sample{-5, 200, 1<<64 - 1, true, "\xff\x00", []uint32{1, 1 << 31}, &sample{text: "inner"}}

func TestEveryDamageIsNoticed(t *testing.T) {
	record := write(full)
	if got, err := read(record); err != nil || !reflect.DeepEqual(got, full) {
		t.Fatalf("%+v, %v", got, err)
	}
	for i := range record {
		changed := slices.Clone(record)
		changed[i] ^= 4
		_, flipped := read(changed)
		_, cut := read(record[:i])
		if flipped == nil || cut == nil {
			t.Errorf("at byte %d: %v, %v", i, flipped, cut)
		}
	}
}

func FuzzRead(f *testing.F) {
	record := write(full)
	f.Add(record[:len(record)-crc32.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		s, err := read(binary.BigEndian.AppendUint32(slices.Clip(body), crc32.ChecksumIEEE(body)))
		if again, _ := read(write(s)); err == nil && !reflect.DeepEqual(again, s) {
			t.Errorf("%+v becomes %+v", s, again)
		}
	})
}
