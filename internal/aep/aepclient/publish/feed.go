package publish

import (
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/client/input"
)

const (
	// A read is as large as a batch, within these bounds.
	minReadBytes = 4 << 10
	maxReadBytes = 256 << 10
	// spareBytes is the largest batch whose memory is used again.
	spareBytes = 16 << 20
	// burstGap is how long the input must be silent before a batch leaves early. A
	// file or a burst takes several reads, and should not take several requests.
	burstGap = 5 * time.Millisecond
)

// line locates a line, without its LF, in the body of a batch.
type line struct {
	start, end int
	number     int64  // in the input, from 1
	element    int64  // as in input.Record
	session    string // that it claims over a WebSocket
	ends       bool   // its session has ended; set only with Socket.Release
}

// batch holds consecutive input lines, ready to be sent.
type batch struct {
	body    []byte // the lines, each ended by one LF
	lines   []line
	refused []Refusal // lines refused locally
	input   int64     // input bytes consumed
	offset  int64     // bytes in the bodies of all earlier batches
	begun   time.Time // when its first line was read

	warning     string // for Options.Warning; usually empty
	warningLine int64
}

func (b *batch) empty() bool { return len(b.lines)+len(b.refused) == 0 }

// text returns a line. Borrowed from the batch.
func (b *batch) text(i int) []byte { return b.body[b.lines[i].start:b.lines[i].end] }

// refusal returns the refusal of a line, with advice added to the reason.
func (b *batch) refusal(i int, reason string) Refusal {
	rec := input.Record{Text: b.text(i), Element: b.lines[i].element}
	return Refusal{Line: b.lines[i].number, Reason: rec.Explain(input.AEP, reason)}
}

// bytes returns the lines of [from, to) as NDJSON. Borrowed from the batch.
func (b *batch) bytes(from, to int) []byte {
	return b.body[b.lines[from].start : b.lines[to-1].end+1]
}

// limits bound a batch.
type limits struct {
	lines, bytes, lineBytes int
	linger                  time.Duration // maximum wait before an incomplete batch is sent
	prompt                  bool          // linger counts from the previous batch
}

// feed cuts an input into batches. One goroutine runs read, another calls next.
type feed struct {
	// Immutable after construction.
	limits limits

	// Owned by read.
	checkTimes bool // until the first warning

	// Guarded by mu.
	mu      sync.Mutex
	changed sync.Cond
	open    *batch
	spare   *batch
	full    bool  // nothing more fits into open
	ended   bool  // nothing more will come
	stopped bool  // cancelled: open is discarded too
	err     error // of the input
	added   int64 // bytes in the bodies of all batches
	allowed int64 // reading waits while so many are added

	readAt  time.Time // when the latest read began
	takenAt time.Time // when next last returned a batch; zero before the first
}

func newFeed(l limits) *feed {
	f := &feed{limits: l, open: new(batch), allowed: math.MaxInt64}
	f.changed.L = &f.mu
	return f
}

// read consumes r until it ends. After end or stop, it returns when the current
// Read does.
func (f *feed) read(r io.Reader) {
	records := input.NewReader(feedSource{f, r}, f.limits.lineBytes)
	f.mu.Lock()
	defer f.mu.Unlock()
	rec, err := records.Next()
	for err == nil && f.addLocked(rec) {
		rec, err = records.Next()
	}
	if err != io.EOF && !f.ended {
		f.err = err
	}
	f.ended = true
	f.changed.Broadcast()
}

// feedSource counts the input's bytes, and releases the feed's lock while it
// reads. So the lines of one read share one lock operation and, if they fit, one
// batch.
type feedSource struct {
	*feed
	r io.Reader
}

func (s feedSource) Read(p []byte) (int, error) {
	for !s.ended && s.added >= s.allowed {
		s.changed.Wait()
	}
	if s.ended {
		return 0, io.EOF
	}
	wanted := int(min(int64(s.limits.bytes), s.allowed-s.added))
	s.readAt = time.Now()
	s.mu.Unlock()
	n, err := s.r.Read(p[:min(len(p), max(wanted, minReadBytes), maxReadBytes)])
	s.mu.Lock()
	s.open.input += int64(n)
	return n, err
}

// addLocked adds a record, borrowed, to the batch, and reports whether to keep
// reading. It blocks while the batch is full.
func (f *feed) addLocked(rec input.Record) bool {
	text, long := rec.Text, rec.Err == input.ErrTooLong
	for !f.ended && f.isFullLocked(len(text), long) {
		f.full = true
		f.changed.Broadcast()
		f.changed.Wait()
	}
	if f.ended {
		return false
	}
	b := f.open
	if b.empty() {
		b.begun = time.Now()
		b.offset = f.added
		f.changed.Broadcast()
	}
	if long {
		b.refused = append(b.refused, Refusal{Line: rec.Line, Reason: fmt.Sprintf("longer than %d bytes (fixed limit)", f.limits.lineBytes)})
		return true
	}
	if f.checkTimes {
		b.warning, b.warningLine = input.TimeWarning(text), rec.Line
		f.checkTimes = b.warning == ""
	}
	b.lines = append(b.lines, line{start: len(b.body), end: len(b.body) + len(text), number: rec.Line, element: rec.Element})
	b.body = append(append(b.body, text...), '\n')
	f.added += int64(len(text) + 1)
	if len(b.lines) == f.limits.lines {
		f.full = true
		f.changed.Broadcast()
	}
	return true
}

// isFullLocked reports whether a line of n bytes must wait for the next batch.
// Overlong lines count towards the line limit only.
func (f *feed) isFullLocked(n int, long bool) bool {
	b := f.open
	return len(b.lines)+len(b.refused) >= f.limits.lines ||
		(!long && len(b.lines) > 0 && len(b.body)+n+1 > f.limits.bytes)
}

// allow lets the feed read until its batches have had so many bytes in all. Any goroutine.
func (f *feed) allow(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.allowed = bytes
	f.changed.Broadcast()
}

// end ends the input here: what was read is still handed out. Any goroutine.
func (f *feed) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = true
	f.changed.Broadcast()
}

// stop ends the input and discards what was read. Any goroutine.
func (f *feed) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended, f.stopped = true, true
	f.changed.Broadcast()
}

// next waits until a batch is full, its linger time is over or the input ends.
// The last batch may have no lines; after it, next returns nil and the input's
// error. The caller owns the batch until it calls recycle.
func (f *feed) next() (*batch, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		b := f.open
		wait := f.waitLocked()
		switch {
		case f.stopped, b.input == 0 && b.empty() && f.ended:
			return nil, f.err
		case b.empty() && !f.ended:
			f.changed.Wait()
		case f.ended, f.full, wait <= 0:
			f.open, f.spare = f.spare, nil
			if f.open == nil {
				f.open = new(batch)
			}
			f.full = false
			f.takenAt = time.Now()
			f.changed.Broadcast()
			return b, nil
		default:
			wake := time.AfterFunc(wait, f.wake)
			f.changed.Wait()
			wake.Stop()
		}
	}
}

// waitLocked returns how much longer the open batch waits for more lines.
func (f *feed) waitLocked() time.Duration {
	longest := time.Until(f.open.begun.Add(f.limits.linger))
	if !f.limits.prompt {
		return longest
	}
	forPrevious := time.Until(f.takenAt.Add(f.limits.linger))
	forBurst := time.Until(f.readAt.Add(burstGap))
	return min(longest, max(forPrevious, forBurst))
}

// wake wakes next. Taking the lock prevents a lost wake-up.
func (f *feed) wake() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changed.Broadcast()
}

// recycle keeps a batch's memory for reuse.
func (f *feed) recycle(b *batch) {
	if cap(b.body) > spareBytes {
		return
	}
	*b = batch{body: b.body[:0], lines: b.lines[:0]}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spare = b
}
