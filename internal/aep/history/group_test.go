package history

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"reflect"
	"testing"
	"time"
)

// version1 returns a stored group and its records. Never regenerate the file:
// it stands for what is on users' disks.
func version1(t testing.TB) ([]byte, []Record) {
	records := []Record{
		{Session: "s1", Text: []byte(`{"id":"a","type":"run.started","source":"agent"}`)},
		{position: 1, Fleet: "red", Session: "s2", Text: []byte(`{"id":"b","type":"run.started","source":"agent"}`)},
		{position: 2, Kind: KindTransient, Fleet: "red", Text: []byte(`{"id":"c"}`)},
		{position: 300, Kind: KindDelete, Session: "s1", Text: []byte{}},
		{position: 301, piece: hasNext, Session: "s3", Text: []byte(`{"id":`)},
		{position: 301, piece: hasPrevious, Session: "s3", Text: []byte(`"d"}`)},
	}
	data, err := os.ReadFile("testdata/version1.group")
	if err != nil {
		t.Fatal(err)
	}
	return data, records
}

// Covers R810.
func TestVersion1StaysReadable(t *testing.T) {
	data, want := version1(t)
	if got, err := Unpack(data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v\nwant %v", got, err, want)
	}
	for n := range data {
		if _, err := Unpack(data[:n]); !errors.Is(err, ErrDamaged) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}

// Covers R808.
func TestFilterKeepsTheRest(t *testing.T) {
	data, want := version1(t)
	g, dropped, err := Filter(data, func(r Record) bool { return r.Kind == KindEvent && r.Session == "s1" })
	if err != nil || dropped != 1 || !g.Deletes || !bytes.HasPrefix(g.Data, data[:headerBytes]) {
		t.Fatalf("Filter = %+v, %d, %v", g, dropped, err)
	}
	if got, err := Unpack(g.Data); err != nil || !reflect.DeepEqual(got, want[1:]) {
		t.Errorf("got %v, %v\nwant %v", got, err, want[1:])
	}
}

// Covers R805, R812.
func TestPartsFitAndReassemble(t *testing.T) {
	const limit = 300
	for size := 1; size < 4*limit; size++ {
		text := make([]byte, size)
		_, _ = rand.Read(text)
		records := []Record{{Text: text}, {Kind: KindTransient, Text: text}, {Fleet: "red", Text: text}}
		var parts [][]byte
		for _, g := range new(packer).packBatch(header{time: time.Unix(1, 0)}, records, State{MaxPartBytes: limit, CarriesTransient: true}) {
			if parts = append(parts, g.Data); len(g.Data) > limit {
				t.Fatalf("size %d: a part of %d bytes", size, len(g.Data))
			}
		}
		// The second case has lost its first transient part.
		for expired, want := range [][]Record{records, {records[0], records[2]}} {
			if got, err := unpackBatch(nil, nil, parts[expired:]); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("size %d, %d expired: got %v, %v\nwant %v", size, expired, got, err, want)
			}
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add([]byte("\x00\x00\x03red\x02s1\x02{}\x81\x01\x00\x00\x01a"))
	f.Fuzz(func(t *testing.T, plain []byte) {
		h := header{time: time.Unix(1, 0)}
		records, err := unpackBatch(nil, nil, [][]byte{(&packer{plain: plain}).finish(h).Data})
		if err != nil {
			return
		}
		if again, err := Unpack(packAll(h, records).Data); err != nil || fmt.Sprint(again) != fmt.Sprint(records) {
			t.Errorf("%v became %v, %v", records, again, err)
		}
	})
}

// Covers R1710, R2524.
func TestStampsSurviveAtEveryPosition(t *testing.T) {
	var want []Record
	for _, position := range []uint32{0, 1, 127, 128, 1 << 14, 1<<32 - 1} {
		for stamp := range StampedHolder + 1 {
			want = append(want, Record{Stamp: stamp, position: position, Session: "s", Text: []byte("{}")})
		}
	}
	if got, err := Unpack(Pack(want).Data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v\nwant %v", got, err, want)
	}
}
