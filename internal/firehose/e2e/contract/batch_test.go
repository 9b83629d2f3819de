package contract

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const batchRoute = "/firehose/batch"

type batchAnswer struct {
	Seqs    []int64
	Refused struct {
		Status         int
		Error, Message string
	}
}

func postBatch(t *testing.T, f *fixture.Relay, query, body string) (status int, answer batchAnswer) {
	t.Helper()
	r := f.PostTo(t, batchRoute+query, body, fixture.PublishAuth)
	if err := json.Unmarshal(r.Body, &answer); err != nil || answer.Seqs == nil {
		t.Fatalf("%d %q: %v", r.Status, r.Body, err)
	}
	return r.Status, answer
}

// Covers R4290 and R4291.
func TestABatchEndsAtItsFirstRefusal(t *testing.T) {
	f := fixture.Start(t, fixture.FirehoseEnv("FIREHOSE_MAX_FRAME_BYTES", "2000"))
	next := int64(1)
	want := func(name, body string, taken, refused int, message string) {
		t.Helper()
		status, answer := postBatch(t, f, "", body)
		isRight := len(answer.Seqs) == taken && answer.Refused.Status == refused && strings.Contains(answer.Refused.Message, message)
		if !isRight || (refused == 0 && status != 200) || (refused != 0 && status != 207) {
			t.Errorf("%s: %d, %d taken, %+v", name, status, len(answer.Seqs), answer.Refused)
		}
		for _, seq := range answer.Seqs {
			if seq != next {
				t.Fatalf("%s: number %d, want %d", name, seq, next)
			}
			next++
		}
	}
	frame := fixture.SizedIdentity(t, 0)
	want("the limit is for each frame", strings.Repeat(fixture.SizedIdentity(t, 2000), 3), 3, 0, "")
	want("too big", frame+fixture.SizedIdentity(t, 2001)+frame, 1, 413, "FIREHOSE_MAX_FRAME_BYTES")
	want("invalid", frame+frame+"\xa0\xa0"+frame, 2, 400, "cannot be published")
	want("no frame", "x"+frame, 0, 400, "not a frame")
	want("truncated", frame+frame[:9], 1, 400, "cut short")
	want("empty", "", 0, 400, "cut short")
	want("the most", strings.Repeat(frame, firehose.MaxBatchFrames), firehose.MaxBatchFrames, 0, "")
	want("too many", strings.Repeat(frame, firehose.MaxBatchFrames+1), firehose.MaxBatchFrames, 400, "more than 1024 frames")
	long := f.Request("POST", batchRoute, fixture.PublishAuth, fmt.Sprintf("Content-Length: %d", firehose.MaxBatchBytes+1))
	wantXRPCError(t, "too long", f.Do(t, "POST", long), 413, "InvalidRequest", "sluice")
	f.PublishFrame(t, next)
	f.AwaitSnapshot(t, "the budget is given back", func(s *admin.Snapshot) bool { return s.HeldBytes == 0 })
}

// Covers R4290 and R4291.
func TestABatchIsHeldUpToTheBound(t *testing.T) {
	f := fixture.Start(t, fixture.FirehoseEnv("FIREHOSE_REPLAY_FRAMES", "3"))
	consumer := f.Follow(t, "", relaytest.WSOptions{})
	var frames []string
	for i := range 5 {
		frames = append(frames, fixture.SizedIdentity(t, 500+i))
	}
	status, answer := postBatch(t, f, "?position=9", strings.Join(frames, ""))
	if status != 207 || fmt.Sprint(answer.Seqs) != "[0 0 0]" || answer.Refused.Status != 503 {
		t.Fatalf("%d %+v", status, answer)
	}
	f.PostTo(t, "/firehose/synced?position=9", "", fixture.PublishAuth)
	if status, answer = postBatch(t, f, "?position=9", frames[3]+frames[4]); status != 200 || fmt.Sprint(answer.Seqs) != "[4 5]" {
		t.Fatalf("%d %+v", status, answer)
	}
	for i, frame := range frames {
		padding := frame[len(fixture.SizedIdentity(t, 0)):]
		if m, err := consumer.Next(poll.Patience); err != nil || !strings.HasSuffix(string(m.Data), padding) {
			t.Errorf("frame %d is %q, %v", i+1, m.Data, err)
		}
	}
}

// Covers R4290.
func TestEachFrameOfABatchCountsAgainstTheRate(t *testing.T) {
	f := fixture.Start(t, fixture.FirehoseEnv("FIREHOSE_FRAMES_PER_SECOND", "3"))
	status, answer := postBatch(t, f, "", strings.Repeat(fixture.SizedIdentity(t, 0), 1000))
	if status != 207 || len(answer.Seqs) < 3 || answer.Refused.Status != 429 || answer.Refused.Error != "RateLimitExceeded" {
		t.Errorf("%d %+v", status, answer)
	}
}
