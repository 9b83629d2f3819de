package cluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	linkVersion = 1
	sumBytes    = 4
	// maxBlockBytes bounds the items of one block before compression.
	maxBlockBytes = 256 << 20
	// blockBytes is the size after which a block ends. The last part of a whole save has all
	// totals, and memory has no room to pack or unpack those in one piece (R4480).
	blockBytes = 1 << 20
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	linkBytes  = sumBytes + binary.Size(link{})
)

// link is the header of each message of a checkpoint's chain. A chain is one full save,
// followed by the same node's later saves of changes. The fields are stored in this order
// (R1620).
type link struct {
	Version     uint8
	Last        bool     // the message ends a save
	Deleted     bool     // a session was deleted after the whole save
	Writer      [12]byte // the node's id
	Head        uint64   // the number of the chain's first message; 0 in that one
	Previous    uint64   // the number of the message before; 0 in the first
	PreviousSum uint32   // its checksum, because a restore can use a number again
	Number      uint64   // the save covers the log up to this batch

	// These tell a node that has not read the head when to renew the chain.
	WholeBytes int64
	SinceBytes int64 // stored without a lifetime since the head
	Age        time.Duration
}

// seal returns the data of a message, and its checksum.
func (k link) seal(piece []byte) (data []byte, sum uint32) {
	k.Version = linkVersion
	data, _ = binary.Append(make([]byte, sumBytes, linkBytes+len(piece)), binary.BigEndian, k) // cannot fail for this type
	data = append(data, piece...)
	sum = crc32.Checksum(data[sumBytes:], castagnoli)
	binary.BigEndian.PutUint32(data, sum)
	return data, sum
}

// piece is an intact message of a chain. Its Head is never 0.
type piece struct {
	link
	messageID
	sum  uint32
	data []byte
}

// openPiece reverses seal.
func openPiece(m message) (piece, error) {
	if m.header.Get(headerKind) != kindCheckpoint || len(m.data) < linkBytes {
		return piece{}, damaged("message %d is not part of it", m.number)
	}
	p := piece{messageID: m.messageID, sum: binary.BigEndian.Uint32(m.data), data: m.data[linkBytes:]}
	if p.sum != crc32.Checksum(m.data[sumBytes:], castagnoli) {
		return piece{}, damaged("message %d has a wrong checksum", m.number)
	}
	_, _ = binary.Decode(m.data[sumBytes:], binary.BigEndian, &p.link) // the length is checked
	if p.Version != linkVersion {
		return piece{}, damaged("message %d has the unknown version %d", m.number, p.Version)
	}
	if max(p.Previous, p.Number) >= m.number || p.Head > p.Previous || (p.Head == 0 && p.Previous != 0) {
		return piece{}, damaged("message %d is out of place", m.number)
	}
	if p.Head == 0 {
		p.Head = m.number
	}
	return p, nil
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: the checkpoint: %s", history.ErrDamaged, fmt.Sprintf(format, args...))
}

// appendBlocks appends the items to blocks, compressed.
func appendBlocks(blocks [][]byte, items []history.Item) ([][]byte, error) {
	var plain, packed []byte
	for i, item := range items {
		plain = appendItem(plain, item)
		if len(plain) > maxBlockBytes {
			return nil, fmt.Errorf("an item is larger than %d bytes (fixed limit)", maxBlockBytes)
		}
		if len(plain) < blockBytes && i < len(items)-1 {
			continue
		}
		//lint:ignore SA1019 s2 is the stored format.
		packed = s2.Encode(packed[:cap(packed)], plain)
		blocks = append(blocks, appendField(nil, packed))
		plain = plain[:0]
	}
	return blocks, nil
}

func appendItem(dst []byte, item history.Item) []byte {
	dst = append(dst, byte(item.Kind))
	dst = appendField(dst, item.Fleet)
	dst = appendField(dst, item.Name)
	if item.Data == nil {
		return append(dst, 0)
	}
	return appendField(append(dst, 1), item.Data)
}

// pieces is a sequence of bytes in several slices.
type pieces [][]byte

func (p pieces) size() (n int) {
	for _, piece := range p {
		n += len(piece)
	}
	return n
}

// peek returns a copy of the first n bytes, or of all if there are fewer.
func (p pieces) peek(n int) []byte {
	data := make([]byte, 0, n)
	for i := 0; i < len(p) && len(data) < n; i++ {
		data = append(data, p[i][:min(len(p[i]), n-len(data))]...)
	}
	return data
}

// skip drops the first n bytes, and lets go of the slices that had them.
func (p *pieces) skip(n int) {
	for len(*p) > 0 && len((*p)[0]) <= n {
		n -= len((*p)[0])
		(*p)[0] = nil
		*p = (*p)[1:]
	}
	if len(*p) > 0 {
		(*p)[0] = (*p)[0][n:]
	}
}

func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// cutField reverses appendField. If data is too short, both results are nil.
func cutField(data []byte) (field, rest []byte) {
	size, n := binary.Uvarint(data)
	if n <= 0 || size > uint64(len(data)-n) {
		return nil, nil
	}
	return data[n:][:size], data[n:][size:]
}

// itemsByFleet has the items' data, so that an erasure cancels a fleet's in one step.
type itemsByFleet map[string]map[history.ItemKey][]byte

// decodeBlocks returns the items that are left after all blocks. It empties data as it goes.
func decodeBlocks(data pieces) ([]history.Item, error) {
	latest := itemsByFleet{}
	for left := data.size(); left > 0; {
		length, n := binary.Uvarint(data.peek(binary.MaxVarintLen64))
		if n <= 0 || length > uint64(left-n) {
			return nil, damaged("a block is cut short")
		}
		data.skip(n)
		block := data.peek(int(length))
		data.skip(len(block))
		left -= n + len(block)
		if size, err := s2.DecodedLen(block); err != nil || size > maxBlockBytes {
			return nil, damaged("a block has a wrong length")
		}
		plain, err := s2.Decode(nil, block)
		if err != nil {
			return nil, damaged("%v", err)
		}
		if !applyItems(latest, plain) {
			return nil, damaged("an item is cut short")
		}
	}
	count := 0
	for _, ofFleet := range latest {
		count += len(ofFleet)
	}
	items := make([]history.Item, 0, count)
	for fleet, ofFleet := range latest {
		delete(latest, fleet)
		for key, data := range ofFleet {
			items = append(items, history.Item{ItemKey: key, Data: data})
		}
	}
	return items, nil
}

// applyItems reports whether plain consists of whole items.
func applyItems(latest itemsByFleet, plain []byte) bool {
	for len(plain) > 0 {
		fleet, rest := cutField(plain[1:])
		name, rest := cutField(rest)
		if len(rest) == 0 {
			return false
		}
		key := history.ItemKey{Kind: history.ItemKind(plain[0]), Fleet: string(fleet), Name: string(name)}
		if rest[0] == 0 {
			delete(latest[key.Fleet], key)
			plain = rest[1:]
			continue
		}
		var data []byte
		data, plain = cutField(rest[1:])
		if data == nil {
			return false
		}
		if latest[key.Fleet] == nil || key.Kind == history.ItemErasure {
			latest[key.Fleet] = map[history.ItemKey][]byte{}
		}
		latest[key.Fleet][key] = bytes.Clone(data) // one item must not keep its block in memory
	}
	return true
}
