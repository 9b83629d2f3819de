package sealed

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"strconv"
)

// The text of a sealed event: members before the session are constant, and the
// seal is the last member of data.
const (
	sealHead      = `{"aep":"0.1","type":"progress.status","time":"2026-07-03T10:00:00Z","source":"aep://test/faults","agent":"faults","session":"`
	sealSeq       = `","seq":`
	sealID        = `,"id":"`
	sealLevel     = `","severity":"`
	sealTimestamp = `","data":{"t":`
	sealPad       = `,"pad":"`
	sealSum       = `","sum":"`
	sealEnd       = `"}}`
)

// padding is the source of all padding. It is random so that mixed-up events do
// not have the same bytes at the same offset.
var padding = func() []byte {
	var key [32]byte
	raw := make([]byte, 768<<10)
	_, _ = rand.NewChaCha8(key).Read(raw) // never fails
	return base64.RawURLEncoding.AppendEncode(nil, raw)
}()

// MaxPad is the largest padding of a sealed event, in bytes.
const MaxPad = 512 << 10

// Sealing describes an event to seal. Session and Severity hold only letters,
// digits, dots and hyphens.
type Sealing struct {
	Session   string
	Seq       uint64
	Severity  string
	Timestamp int64 // anything, such as the time in ns
	PadBytes  int   // at most MaxPad
}

// Seal appends the text of an event to dst: a valid ordinary event on one line,
// whose id is the session and sequence, and which ends with the SHA-256 of all
// its text before the sum.
func Seal(dst []byte, s Sealing) []byte {
	begin := len(dst)
	dst = append(dst, sealHead...)
	dst = append(dst, s.Session...)
	dst = append(dst, sealSeq...)
	dst = strconv.AppendUint(dst, s.Seq, 10)
	dst = append(dst, sealID...)
	dst = append(dst, s.Session...)
	dst = append(dst, '-')
	dst = strconv.AppendUint(dst, s.Seq, 10)
	dst = append(dst, sealLevel...)
	dst = append(dst, s.Severity...)
	dst = append(dst, sealTimestamp...)
	dst = strconv.AppendInt(dst, s.Timestamp, 10)
	dst = append(dst, sealPad...)
	off := s.Seq
	for _, c := range []byte(s.Session) {
		off = off*131 + uint64(c)
	}
	off = off * 7919 % uint64(len(padding)-MaxPad)
	dst = append(dst, padding[off:off+uint64(min(s.PadBytes, MaxPad))]...)
	sum := sha256.Sum256(dst[begin:])
	dst = append(dst, sealSum...)
	dst = hex.AppendEncode(dst, sum[:])
	return append(dst, sealEnd...)
}
