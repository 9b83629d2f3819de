package firehoseload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/dagcbor"
	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

const (
	// fillBytes makes a frame of about 1.2 KB.
	fillBytes = 480
	// firstSeq is the first sequence number. Numbers from 2^32 up take nine bytes,
	// so all frames have the same length.
	firstSeq = 1 << 40
	// repositories is the number of accounts that commit.
	repositories = 1000
)

// tids are the digits of a TID.
const tids = "234567abcdefghijklmnopqrstuvwxyz"

// tid returns the TID of a time in microseconds.
func tid(micros int64) string {
	var b [13]byte
	v := uint64(micros) << 10
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = tids[v&31]
		v >>= 5
	}
	return string(b[:])
}

// commits generates structurally valid commits (F66) of equal length. It cycles
// through the repositories, each with rising revisions.
type commits struct{ began int64 } // in microseconds

// The length of every frame, and of its WebSocket message (F9).
var (
	frameBytes   = len(newCommits().frame(0, firstSeq))
	messageBytes = wsframe.HeaderLen(frameBytes) + frameBytes
)

// newCommits starts revisions an hour ago, a microsecond apart.
func newCommits() commits { return commits{time.Now().Add(-time.Hour).UnixMicro()} }

// marked returns a text of that size, by which package load recognises frame n.
func marked(n, size int) []byte {
	text := bytes.Repeat([]byte("x"), size)
	copy(text, fmt.Sprintf(`"id":"bench-%010d"`, n))
	return text
}

// frame returns commit n. The next one of the same repository is n + repositories.
func (c commits) frame(n int, seq int64) []byte {
	record := dagcbor.AppendMap(nil, 2)
	record = dagcbor.AppendText(dagcbor.AppendText(record, "text"), marked(n, fillBytes))
	record = dagcbor.AppendText(dagcbor.AppendText(record, "$type"), "com.example.post")
	cid := dagcbor.SHA256CID(dagcbor.CodecDAGCBOR, record)
	did := fmt.Sprintf("did:plc:%024d", n%repositories)
	rev, since := tid(c.began+int64(n)+repositories), tid(c.began+int64(n))
	block := dagcbor.AppendMap(nil, 6)
	block = dagcbor.AppendText(dagcbor.AppendText(block, "did"), did)
	block = dagcbor.AppendText(dagcbor.AppendText(block, "rev"), rev)
	block = dagcbor.AppendBytes(dagcbor.AppendText(block, "sig"), make([]byte, 64))
	block = dagcbor.AppendLink(dagcbor.AppendText(block, "data"), cid)
	block = dagcbor.AppendNull(dagcbor.AppendText(block, "prev"))
	block = dagcbor.AppendInt(dagcbor.AppendText(block, "version"), 3)
	root := dagcbor.SHA256CID(dagcbor.CodecDAGCBOR, block)
	commit := firehose.Commit{
		Ops:  []firehose.RepoOp{{CID: cid, Path: "com.example.post/" + rev, Action: firehose.ActionCreate}},
		Rev:  rev,
		Repo: did, Time: "2026-07-09T10:00:00Z", Since: since,
		Blocks: archive(root, block, cid, record), Commit: root, PrevData: cid,
	}
	frame, _ := commit.Append(nil, seq) // a test shows that these commits are valid
	return frame
}

// archive writes a CAR of two blocks, the first its root.
func archive(root dagcbor.CID, block []byte, cid dagcbor.CID, record []byte) []byte {
	header := dagcbor.AppendMap(nil, 2)
	header = dagcbor.AppendArray(dagcbor.AppendText(header, "roots"), 1)
	header = dagcbor.AppendLink(header, root)
	header = dagcbor.AppendInt(dagcbor.AppendText(header, "version"), 1)
	b := append(binary.AppendUvarint(nil, uint64(len(header))), header...)
	b = binary.AppendUvarint(b, uint64(len(root)+len(block)))
	b = append(append(b, root...), block...)
	b = binary.AppendUvarint(b, uint64(len(cid)+len(record)))
	return append(append(b, cid...), record...)
}
