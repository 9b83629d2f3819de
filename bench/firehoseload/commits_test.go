package firehoseload

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
)

// TestCommits: all frames have one length, the structure is right (F66), and each
// repository's revisions rise (F64).
func TestCommits(t *testing.T) {
	if frameBytes < 1150 || frameBytes > 1250 {
		t.Errorf("a frame of %d bytes is not of about 1.2 KB", frameBytes)
	}
	c := newCommits()
	scanner := firehose.Scanner{MaxFrameBytes: firehose.MaxFrameBytes}
	revs := map[string]string{}
	for n := range 3 * repositories {
		seq := firstSeq + int64(n)*1_000_003
		encoded := c.frame(n, seq)
		if len(encoded) != frameBytes {
			t.Fatalf("commit %d: %d bytes, want %d", n, len(encoded), frameBytes)
		}
		var frame firehose.Frame
		if err := scanner.Scan(encoded, &frame); err != nil {
			t.Fatalf("commit %d: %v", n, err)
		}
		if _, err := scanner.Verify(&frame); err != nil || frame.Seq != seq {
			t.Errorf("commit %d: number %d, %v", n, frame.Seq, err)
		}
		did, rev := string(frame.DID), string(frame.Rev)
		if last := revs[did]; rev <= last || last != "" && string(frame.Since) != last {
			t.Errorf("commit %d of %s: revision %s since %s, after %s", n, did, rev, frame.Since, last)
		}
		revs[did] = rev
	}
	if len(revs) != repositories {
		t.Errorf("%d repositories, want %d", len(revs), repositories)
	}
}
