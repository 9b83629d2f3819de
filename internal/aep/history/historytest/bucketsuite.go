package historytest

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// BucketStore is what the nodes' buckets share, with the faults that it can have.
type BucketStore interface {
	// Open returns a new node's handle.
	Open() history.Bucket
	// Delete deletes the bucket while nodes use it.
	Delete()
	// BackUp returns a function that takes the bucket back to its present state.
	BackUp() (restore func())
	// Damage removes a part of a large item.
	Damage(history.ItemKey)
}

// largeBytes is more than one message of NATS holds by default.
const largeBytes = 1200 << 10

// RunBucket tests an implementation of history.Bucket. create makes an empty store.
func RunBucket(t *testing.T, create func(*testing.T) BucketStore) {
	for name, test := range map[string]func(*bucketSuite){
		"ReadReturnsOthersChanges":   (*bucketSuite).readReturnsOthersChanges,
		"AnyKeyAndSize":              (*bucketSuite).anyKeyAndSize,
		"WriteNeedsTheLatest":        (*bucketSuite).writeNeedsTheLatest,
		"RacingWritersLoseNothing":   (*bucketSuite).racingWritersLoseNothing,
		"DamagedItemCanBeReplaced":   (*bucketSuite).damagedItemCanBeReplaced,
		"NewBucketIsReadWhole":       (*bucketSuite).newBucketIsReadWhole,
		"RestoredBucketIsReadWhole":  (*bucketSuite).restoredBucketIsReadWhole,
		"OvertakenRestoreIsNoticed":  (*bucketSuite).overtakenRestoreIsNoticed,
		"RestoreOfOwnWriteIsNoticed": (*bucketSuite).restoreOfOwnWriteIsNoticed,
	} {
		t.Run(name, func(t *testing.T) {
			s := &bucketSuite{T: t, store: create(t)}
			s.a, s.b = s.store.Open(), s.store.Open()
			s.expectWhole(s.a, nil)
			s.expectWhole(s.b, nil)
			test(s)
		})
	}
}

type bucketSuite struct {
	*testing.T
	store BucketStore
	a, b  history.Bucket
}

// contents has the data of some items by their name.
type contents map[string][]byte

func named(name string, data []byte) history.Item {
	return history.Item{ItemKey: history.ItemKey{Kind: history.ItemUsage, Fleet: "blue", Name: name}, Data: data}
}

func noise(n int) []byte {
	data := make([]byte, n)
	rand.Read(data)
	return data
}

func (s *bucketSuite) write(b history.Bucket, name string, data []byte, want error) {
	s.Helper()
	if err := b.Write(s.Context(), named(name, data)); !errors.Is(err, want) {
		s.Fatalf("the write of %q returned %v, want %v", name, err, want)
	}
}

func (s *bucketSuite) expectWhole(b history.Bucket, want contents) {
	s.Helper()
	s.expect(b, true, want)
}

func (s *bucketSuite) expectChanges(b history.Bucket, want contents) {
	s.Helper()
	s.expect(b, false, want)
}

func (s *bucketSuite) expect(b history.Bucket, wantWhole bool, want contents) {
	s.Helper()
	items, whole, err := b.Read(s.Context())
	got := contents{}
	for _, it := range items {
		got[it.Name] = it.Data
	}
	same := maps.EqualFunc(got, want, func(x, y []byte) bool { return bytes.Equal(x, y) && (x == nil) == (y == nil) })
	if err != nil || whole != wantWhole || !same || len(items) != len(want) {
		s.Fatalf("read %.20q (whole: %t) with error %v, want %.20q (whole: %t)", got, whole, err, want, wantWhole)
	}
}

func (s *bucketSuite) readReturnsOthersChanges() {
	one, two := []byte("one"), []byte("two")
	s.write(s.a, "x", one, nil)
	s.write(s.a, "x", two, nil)
	s.write(s.a, "y", one, nil)
	s.write(s.b, "z", one, nil)
	s.write(s.b, "never written", nil, nil)
	s.expectChanges(s.a, contents{"z": one})
	s.expectChanges(s.b, contents{"x": two, "y": one})
	s.expectChanges(s.b, nil)
	s.write(s.b, "x", nil, nil)
	s.expectChanges(s.a, contents{"x": nil})
	s.expectChanges(s.b, nil)
	s.a.Rewind()
	s.expectWhole(s.a, contents{"y": one, "z": one})
	s.expectChanges(s.a, nil)
	late := s.store.Open()
	s.expectWhole(late, contents{"y": one, "z": one})
	s.write(late, "x", one, nil)
	s.expectChanges(s.b, contents{"x": one})
}

func (s *bucketSuite) anyKeyAndSize() {
	want := map[history.ItemKey][]byte{
		{Kind: history.ItemUsage}:                                      noise(1),
		{Kind: history.ItemUsage, Fleet: "ab"}:                         noise(100),
		{Kind: history.ItemUsage, Fleet: "a", Name: "b"}:               noise(largeBytes),
		{Kind: history.ItemUsage, Name: "ab"}:                          make([]byte, 4*largeBytes),
		{Kind: history.ItemUsage, Fleet: "*.> \r\n", Name: "\xff\x00"}: noise(5000),
	}
	for key, data := range want {
		if err := s.a.Write(s.Context(), history.Item{ItemKey: key, Data: data}); err != nil {
			s.Fatal(err)
		}
	}
	for _, reader := range []history.Bucket{s.b, s.store.Open()} {
		items, _, err := reader.Read(s.Context())
		if err != nil || len(items) != len(want) {
			s.Fatalf("read %d items with error %v, want %d", len(items), err, len(want))
		}
		for _, it := range items {
			if !bytes.Equal(it.Data, want[it.ItemKey]) {
				s.Errorf("%q has other data, %d bytes of it", it.ItemKey, len(it.Data))
			}
		}
	}
}

func (s *bucketSuite) writeNeedsTheLatest() {
	first, large := []byte("first"), noise(largeBytes)
	s.write(s.a, "x", first, nil)
	for _, data := range [][]byte{[]byte("less"), large, nil} {
		s.write(s.b, "x", data, history.ErrBehind)
	}
	s.expectChanges(s.a, nil)
	s.expectChanges(s.b, contents{"x": first})
	s.write(s.b, "x", large, nil)
	s.write(s.a, "x", first, history.ErrBehind)
	s.expectChanges(s.a, contents{"x": large})
	s.write(s.a, "x", nil, nil)
	s.write(s.b, "x", first, history.ErrBehind)
	s.expectChanges(s.b, contents{"x": nil})
	s.write(s.b, "x", first, nil)
}

// racingWritersLoseNothing lets nodes raise one counter, whose padding makes every other value large.
func (s *bucketSuite) racingWritersLoseNothing() {
	const nodes, raises = 3, 6
	padding := noise(200 << 10)
	valueOf := func(count int) []byte { return append([]byte{byte(count)}, padding[:count%2*len(padding)]...) }
	var running sync.WaitGroup
	for range nodes {
		b := s.store.Open()
		running.Go(func() {
			count := 0
			for raised := 0; raised < raises; {
				err := b.Write(s.Context(), named("counter", valueOf(count+1)))
				if err == nil {
					count++
					raised++
				} else if errors.Is(err, history.ErrBehind) {
					count, err = readCounter(s.T, b, valueOf)
				}
				if err != nil {
					s.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	s.expectChanges(s.a, contents{"counter": valueOf(nodes * raises)})
}

func readCounter(t *testing.T, b history.Bucket, valueOf func(int) []byte) (int, error) {
	items, _, err := b.Read(t.Context())
	if err != nil {
		return 0, err
	}
	if len(items) != 1 || len(items[0].Data) == 0 || !bytes.Equal(items[0].Data, valueOf(int(items[0].Data[0]))) {
		return 0, fmt.Errorf("after ErrBehind, read %d items, and not one whole counter", len(items))
	}
	return int(items[0].Data[0]), nil
}

func (s *bucketSuite) damagedItemCanBeReplaced() {
	small := []byte("small")
	s.write(s.a, "x", noise(largeBytes), nil)
	s.write(s.a, "y", small, nil)
	s.store.Damage(named("x", nil).ItemKey)
	s.expectChanges(s.b, contents{"x": {}, "y": small})
	s.write(s.b, "x", small, nil)
	s.expectChanges(s.a, contents{"x": small})
}

func (s *bucketSuite) newBucketIsReadWhole() {
	old, fresh := []byte("old"), []byte("fresh")
	s.write(s.a, "x", old, nil)
	s.store.Delete()
	s.write(s.b, "x", fresh, nil) // under the same number
	s.write(s.a, "x", old, history.ErrBehind)
	s.expectWhole(s.a, contents{"x": fresh})
	s.expectWhole(s.b, contents{"x": fresh})
	s.store.Delete()
	s.expectWhole(s.a, nil)
	s.write(s.b, "x", fresh, history.ErrBehind)
	s.expectWhole(s.b, nil)
	s.write(s.b, "x", fresh, nil)
}

func (s *bucketSuite) restoredBucketIsReadWhole() {
	kept, lost := []byte("kept"), []byte("lost")
	s.write(s.a, "x", kept, nil)
	restore := s.store.BackUp()
	s.write(s.a, "x", lost, nil)
	s.write(s.a, "y", lost, nil)
	s.expectChanges(s.b, contents{"x": lost, "y": lost})
	restore()
	s.write(s.a, "x", lost, history.ErrBehind)
	s.expectWhole(s.a, contents{"x": kept})
	s.expectWhole(s.b, contents{"x": kept})
	s.write(s.a, "x", lost, nil)
}

// overtakenRestoreIsNoticed lets a new node write past an old one's position, and replace
// the item that the old one has read last.
func (s *bucketSuite) overtakenRestoreIsNoticed() {
	kept, lost := []byte("kept"), []byte("lost")
	s.write(s.a, "x", kept, nil)
	restore := s.store.BackUp()
	s.write(s.a, "x", lost, nil)
	s.write(s.a, "y", lost, nil)
	s.expectChanges(s.b, contents{"x": lost, "y": lost})
	restore()
	late := s.store.Open()
	for i := range 5 {
		s.write(late, "y", []byte(strconv.Itoa(i)), nil)
	}
	s.expectWhole(s.b, contents{"x": kept, "y": []byte("4")})
}

func (s *bucketSuite) restoreOfOwnWriteIsNoticed() {
	kept := []byte("kept")
	s.write(s.a, "x", kept, nil)
	s.expectChanges(s.a, nil)
	restore := s.store.BackUp()
	s.write(s.a, "y", []byte("lost"), nil)
	restore()
	s.expectWhole(s.a, contents{"x": kept})
}
