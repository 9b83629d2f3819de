package cluster

import (
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// The bucket's keys begin with one of these (R2621).
const (
	prefixHead  = "item."   // and the item's key; it has the data, or names the chunks
	prefixList  = "chunks." // and a write's id; it says whose they are, and how many
	prefixChunk = "chunk."  // and a write's id, a dot and an index
)

// The headers of heads and lists.
const (
	headerWrite  = "Sluice-Write"  // the write's id
	headerSum    = "Sluice-Sum"    // CRC-32C of the compressed data
	headerChunks = "Sluice-Chunks" // how many; absent if the head has the data
	headerFirst  = "Sluice-First"  // the number of the first chunk
)

// maxKeyBytes keeps a subject far below max_control_line, beyond which NATS disconnects.
const maxKeyBytes = 1 << 10

// revision is what a node remembers of an item's head. The zero value stands for none.
type revision struct {
	number uint64
	write  string // a restored bucket can use a number again, but not this
	live   bool   // false for the marker of an erasure
	noted  time.Time
}

func revisionOf(head message) revision {
	live := len(head.data) > 0 || head.header.Get(headerChunks) != ""
	return revision{number: head.number, write: head.header.Get(headerWrite), live: live, noted: time.Now()}
}

func (r revision) is(other revision) bool { return r.number == other.number && r.write == other.write }

// headKey returns the bucket's key for an item's head.
func headKey(k history.ItemKey) string {
	plain := appendField([]byte{byte(k.Kind)}, k.Fleet)
	return prefixHead + base64.RawURLEncoding.EncodeToString(append(plain, k.Name...))
}

// parseHeadKey reverses headKey.
func parseHeadKey(key string) (history.ItemKey, bool) {
	plain, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(key, prefixHead))
	if err != nil || len(plain) == 0 {
		return history.ItemKey{}, false
	}
	fleet, name := cutField(plain[1:])
	k := history.ItemKey{Kind: history.ItemKind(plain[0]), Fleet: string(fleet), Name: string(name)}
	return k, headKey(k) == key
}

func chunkKey(write string, index uint64) string {
	return fmt.Sprintf("%s%s.%d", prefixChunk, write, index)
}

// packValue compresses an item's data, and returns the value of headerSum.
func packValue(data []byte) (packed []byte, sum string) {
	//lint:ignore SA1019 s2 is the stored format.
	packed = s2.Encode(nil, data)
	return packed, sumOf(packed)
}

// unpackValue reverses packValue. After damage its result is empty, but never nil.
func unpackValue(packed []byte, sum string) []byte {
	size, err := s2.DecodedLen(packed)
	if err != nil || size > maxBlockBytes || sumOf(packed) != sum {
		return []byte{}
	}
	data, err := s2.Decode(make([]byte, size), packed)
	if err != nil {
		return []byte{}
	}
	return data
}

func sumOf(packed []byte) string {
	return strconv.FormatUint(uint64(crc32.Checksum(packed, castagnoli)), 16)
}

// isWriteID reports whether a stored id is safe to use in a subject.
func isWriteID(id string) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-"
	return id != "" && len(id) <= 64 && strings.Trim(id, alphabet) == ""
}
