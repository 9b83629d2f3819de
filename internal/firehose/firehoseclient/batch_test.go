package firehoseclient

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const farRoundTrip = 150 * time.Millisecond

// farRelay takes frames and batches on a simulated clock.
type farRelay struct {
	bytesPerSecond int                                        // 0 is 100 Mbit/s
	intercept      func(w http.ResponseWriter, size int) bool // may answer a batch
	refuses        func(frame int) (status int)               // within a batch; 0 takes it

	requests, largest int
	frames            int
	taken             []byte
}

func (s *farRelay) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	time.Sleep(farRoundTrip)
	s.requests++
	s.largest = max(s.largest, len(body))
	isBatch := r.URL.Path == batchPath
	if isBatch && s.intercept != nil && s.intercept(w, len(body)) {
		return
	}
	answer := map[string]any{}
	var seqs []int
	for in := NewSplitter(bytes.NewReader(body)); ; {
		frame, _, err := in.Next()
		if err != nil {
			break
		}
		if isBatch && s.refuses != nil {
			if status := s.refuses(s.frames + 1); status != 0 {
				w.WriteHeader(http.StatusMultiStatus)
				answer["refused"] = map[string]any{"status": status, "error": "No", "message": "why\x1b"}
				break
			}
		}
		s.frames++
		s.taken = append(s.taken, frame...)
		seqs = append(seqs, s.frames)
	}
	answer["seq"] = s.frames
	answer["seqs"] = seqs
	_ = json.NewEncoder(w).Encode(answer)
}

// publish runs Publish inside a synctest bubble, and checks that the numbers have no gap.
func (s *farRelay) publish(t *testing.T, in io.Reader) (published, error) {
	t.Helper()
	var p published
	o := p.options(t, "http://relay")
	rate := s.bytesPerSecond
	if rate == 0 {
		rate = 12_500_000
	}
	defer relaytest.ServeSlowly(o.Relay.HTTP.Transport, rate, s.serve)()
	stats, err := Publish(t.Context(), NewSplitter(in), o)
	for i, seq := range p.seqs {
		if seq != int64(i+1) {
			t.Fatalf("frame %d has number %d", i+1, seq)
		}
	}
	if stats.Frames != int64(len(p.seqs)) {
		t.Errorf("%+v after %d numbers", stats, len(p.seqs))
	}
	return p, err
}

// publishAll publishes n frames, and checks that each is taken once and in order.
func (s *farRelay) publishAll(t *testing.T, n int) published {
	t.Helper()
	in := identities(t, n)
	first := len(identity(t, 1))
	p, err := s.publish(t, io.MultiReader(bytes.NewReader(in[:first]), briefPause{}, bytes.NewReader(in[first:])))
	if err != nil || !bytes.Equal(s.taken, in) || len(p.seqs) != n {
		t.Errorf("%v; %d frames taken and %d reported, want %d", err, s.frames, len(p.seqs), n)
	}
	return p
}

// In a synctest bubble, briefPause holds the input back until the frames before it are sent. Without
// it, the scheduler decides how many frames the first request has, and so the size of the next ones.
type briefPause struct{}

func (briefPause) Read([]byte) (int, error) {
	time.Sleep(time.Nanosecond)
	return 0, io.EOF
}

func identities(t *testing.T, n int) (frames []byte) {
	for i := range int64(n) {
		frames = append(frames, identity(t, i+1)...)
	}
	return frames
}

// Covers R4292.
func TestFramesShareRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s farRelay
		if s.publishAll(t, 5000); s.requests > 10 {
			t.Errorf("%d requests", s.requests)
		}
	})
}

// Covers R4292.
func TestBatchesFitASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := farRelay{bytesPerSecond: 8000}
		if s.publishAll(t, 5000); s.largest > 7*s.bytesPerSecond {
			t.Errorf("a request has %d bytes", s.largest)
		}
	})
}

// Covers R4292.
func TestALoneFrameWaitsForNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		s := farRelay{intercept: func(http.ResponseWriter, int) bool { t.Error("a batch"); return false }}
		go func() {
			for i := range 3 {
				_, _ = w.Write(identity(t, 1))
				time.Sleep(farRoundTrip + time.Millisecond)
				if synctest.Wait(); s.frames != i+1 {
					t.Errorf("frame %d is not published after a round trip", i+1)
				}
			}
			_ = w.Close()
		}()
		if _, err := s.publish(t, r); err != nil {
			t.Error(err)
		}
	})
}

// Covers R4291 and R4292.
func TestOnlyTheRestOfABatchIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := map[int]bool{}
		s := farRelay{refuses: func(frame int) int {
			if frame%10 != 0 || seen[frame] {
				return 0
			}
			seen[frame] = true
			return []int{429, 503}[frame/10%2]
		}}
		// Each frame has its own tries.
		if p := s.publishAll(t, 305); len(p.waits) != 30 || slices.Min(p.waits) < time.Second {
			t.Errorf("waited %v", p.waits)
		}
	})
}

// Covers R4292.
func TestAFailedBatchNamesItsFrames(t *testing.T) {
	f := func(s farRelay, taken int, want string) {
		synctest.Test(t, func(t *testing.T) {
			// The others arrive while the first is in flight.
			frame := identity(t, 1)
			p, err := s.publish(t, io.MultiReader(bytes.NewReader(frame), briefPause{}, bytes.NewReader(bytes.Repeat(frame, 9))))
			place := fmt.Sprintf("frame %d at byte %d: ", taken+1, taken*len(identity(t, 1)))
			if text := fmt.Sprint(err); !strings.HasPrefix(text, place) || !strings.Contains(text, want) || len(p.seqs) != taken || s.requests != 2 {
				t.Errorf("%v after %d frames in %d requests, want %s%s", err, len(p.seqs), s.requests, place, want)
			}
		})
	}
	answers := func(status int, body string) farRelay {
		return farRelay{intercept: func(w http.ResponseWriter, _ int) bool {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
			return true
		}}
	}
	f(farRelay{refuses: func(frame int) int { return map[int]int{5: 400}[frame] }}, 4, `400 Bad Request: No: why\x1b`)
	f(farRelay{refuses: func(frame int) int { return map[int]int{2: 413}[frame] }}, 1, "413")
	f(farRelay{intercept: func(http.ResponseWriter, int) bool { panic(http.ErrAbortHandler) }}, 1, "from here through frame 10 at")
	f(answers(502, ""), 1, "may or may not have been published")
	f(answers(200, `{"seqs":[2]}`), 1, "no sequence number")
	f(answers(207, `{"seqs":[2,3,4,5,6,7,8,9,10],"refused":{"status":503}}`), 1, "no sequence number")
}

// Covers R4292.
func TestRefusedBatchesGetSmaller(t *testing.T) {
	f := func(status, limit, frames, mostRefusals, mostRequests int) {
		synctest.Test(t, func(t *testing.T) {
			refusals := 0
			s := farRelay{intercept: func(w http.ResponseWriter, size int) bool {
				if size <= limit {
					return false
				}
				refusals++
				return refuse(w, status, "No", "")
			}}
			if s.publishAll(t, frames); refusals == 0 || refusals > mostRefusals || s.requests > mostRequests {
				t.Errorf("%d: %d of %d requests are refused", status, refusals, s.requests)
			}
		})
	}
	f(404, 0, 500, 2, 502)
	f(403, 0, 10, 1, 11)
	f(413, 5000, 500, 2, 30)
	f(503, 0, 10, 20, 30)
}

func TestTheBacklogIsBounded(t *testing.T) {
	f := func(size, want int) {
		synctest.Test(t, func(t *testing.T) {
			b := newBacklog()
			go b.fill(t.Context(), endless(make([]byte, size)))
			synctest.Wait()
			batch, _ := b.await(t.Context(), firehose.MaxBatchBytes)
			b.drop(len(batch))
			if synctest.Wait(); len(b.frames) != want {
				t.Errorf("%d frames of %d bytes, want %d", len(b.frames), size, want)
			}
		})
	}
	f(10, backlogFrames)
	f(backlogBytes/4, 4)
	f(2*backlogBytes, 1)
}

// endless repeats one frame.
type endless []byte

func (e endless) Next() ([]byte, Place, error) { return e, Place{}, nil }
