package upstream

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Hard case 29 (F59): keys out of order become sorted.
func TestUnsortedKeys(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	for _, vector := range readVectors(t).NonCanonicalAccepted {
		p.send(unhex(t, vector.Hex))
		if vector.Name == "unsorted-body" {
			r.want("F59", "identity 5")
			if got := r.stream.all()[0]; !bytes.Equal(got, unhex(t, vector.CanonicalHex)) {
				t.Errorf("%s: %x", vector.Name, got)
			}
		}
	}
	if h := r.of(o.name); h.Infos != 1 || h.Frames != 2 {
		t.Errorf("F62: %+v", h)
	}
}

// Hard case 30 (F58, F59): an invalid frame is skipped, and the next one read.
// Also covers F54.
func TestInvalidFrames(t *testing.T) {
	for _, vector := range readVectors(t).Invalid {
		t.Run(vector.Name, func(t *testing.T) {
			o := newOrigin(t, nil)
			r := newRig(t, newMemory(t), []string{o.url()}, nil)
			p := o.next()
			p.send(identity(t, 1, did('a')), unhex(t, vector.Hex))
			p.send(identity(t, 2, did('a')))
			r.until("the next frame, or a failure", o.name, func(h HostStats) bool { return h.LastSeq == 2 || total(h.Failures) > 0 })
			if h := r.of(o.name); total(h.Dropped) != 1 || h.Published != 2 || !h.Connected {
				t.Errorf("%+v", h)
			}
		})
	}
}

func total(words map[string]int64) (n int64) {
	for _, count := range words {
		n += count
	}
	return n
}

// Hard case 31 (F61): all fields survive but the number.
func TestRenumbered(t *testing.T) {
	v := readVectors(t)
	for _, pair := range v.Resequence {
		t.Run(pair.Input, func(t *testing.T) {
			o := newOrigin(t, nil)
			got := make(chan []byte, 1)
			newRig(t, newMemory(t), []string{o.url()}, func(c *Config) {
				c.Publish = func(f *firehose.Frame) (int64, error) {
					message, err := f.Append(nil, pair.NewSeq)
					got <- message
					return pair.NewSeq, err
				}
			})
			o.next().send(v.frame(t, pair.Input))
			select {
			case message := <-got:
				if !bytes.Equal(message, unhex(t, pair.OutputHex)) {
					t.Errorf("%x", message)
				}
			case <-time.After(patience):
				t.Fatal("nothing is published")
			}
		})
	}
}

// Hard case 32 (F60), and 41: numbers grow within one connection, and may fall
// from one to the next, where rev is what tells.
func TestNumbersGrow(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	if p.cursor != "-" {
		t.Errorf("F54: a new host starts live, not at %q", p.cursor)
	}
	p.send(commit(t, 10, did('a'), 1), commit(t, 9, did('b'), 1), commit(t, 10, did('c'), 1), commit(t, 11, did('d'), 1))
	r.want("F60", "commit 10", "commit 11")
	r.at(o.name, 11)
	p.close()
	r.clock.endPause(t, 1)
	again := o.next()
	if again.cursor != "11" {
		t.Errorf("cursor %q", again.cursor)
	}
	again.send(commit(t, 3, did('a'), 1), commit(t, 4, did('a'), 2))
	r.want("case 41", "commit 10", "commit 11", "commit 4")
	r.at(o.name, 4) // which is noted after it is published
	if h := r.of(o.name); h.Dropped[dropOldSeq] != 2 || h.Dropped[dropOldRev] != 1 || h.LastSeq != 4 {
		t.Errorf("%+v", h)
	}
}

// Hard case 33 (F63, F64): a kill loses nothing, and repeats are dropped.
func TestKilled(t *testing.T) {
	o := newOrigin(t, nil)
	store := newMemory(t)
	r := newRig(t, store, []string{o.url()}, nil)
	var frames [][]byte
	var lines []string
	for n := range 100 {
		frames = append(frames, commit(t, int64(n+1), did('a'), n+1))
		lines = append(lines, fmt.Sprintf("commit %d", n+1))
	}
	p := o.next()
	p.send(frames[:60]...)
	r.at(o.name, 60)
	r.tick() // notes 60
	p.send(frames[60:80]...)
	r.at(o.name, 80)
	r.tick() // writes 60, notes 80
	p.send(frames[80:]...)
	r.want("F61", lines...)
	after := store.clone()
	r.kill()

	if got := after.host(o.name).LastSeq; got != 60 {
		t.Fatalf("stored cursor %d", got)
	}
	r2 := newRig(t, after, []string{o.url()}, nil)
	p = o.next()
	if p.cursor != "60" {
		t.Fatalf("cursor %q", p.cursor)
	}
	p.send(frames[50:]...) // a host that replays more than was asked for
	p.send(commit(t, 101, did('a'), 101))
	r2.want("F64", append(slices.Clone(lines[60:]), "commit 101")...)
	if h := r2.of(o.name); h.Dropped[dropOldRev] != 10 || total(h.Mismatches) != 0 || h.AccountCount != 1 {
		t.Errorf("%+v", h)
	}
}

// Hard case 34 (F64): the same commit from two hosts. Also covers F65.
func TestTwoHosts(t *testing.T) {
	x, y := newOrigin(t, nil), newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{x.url(), y.url()}, nil)
	px, py := x.next(), y.next()
	const count = 50
	for n := 1; n <= count; n++ {
		px.send(commit(t, int64(n), did('a'), n))
		py.send(commit(t, int64(n+1000), did('a'), n))
	}
	r.at(x.name, count)
	r.at(y.name, count+1000)
	revs := map[string]bool{}
	var s firehose.Scanner
	last := ""
	for _, message := range r.stream.all() {
		var f firehose.Frame
		if err := s.Scan(message, &f); err != nil {
			t.Fatal(err)
		}
		if string(f.Rev) <= last {
			t.Errorf("rev %s after %s", f.Rev, last)
		}
		last = string(f.Rev)
		revs[last] = true
	}
	hx, hy := r.of(x.name), r.of(y.name)
	if hx.Published+hy.Published != int64(len(revs)) || hx.Dropped[dropOldRev]+hy.Dropped[dropOldRev] != 2*count-int64(len(revs)) {
		t.Errorf("%d revs: %+v, %+v", len(revs), hx, hy)
	}
	if last != rev(count) || hx.AccountCount+hy.AccountCount != 1 {
		t.Errorf("last %s, accounts %d and %d", last, hx.AccountCount, hy.AccountCount)
	}
}

// F62: other error frames count as a failed connection.
func TestErrorFrame(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	p.send((&firehose.Error{Name: firehose.ConsumerTooSlow}).Append(nil))
	p.dropped("F62")
	r.until("a failure", o.name, func(h HostStats) bool { return h.Failures[failError] == 1 })
	r.clock.endPause(t, 1)
	o.next()
}

// Hard case 36 (F56): a host that is a relay itself.
func TestRelayUpstream(t *testing.T) {
	o := newOrigin(t, func(o *origin) { o.header = "x (atproto-relay)" })
	store := newMemory(t)
	r := newRig(t, store, nil, nil)
	if err := r.Connect(o.url()); err != nil {
		t.Fatal(err)
	}
	p := o.next()
	p.dropped("F56")
	r.until("banned", o.name, func(h HostStats) bool { return h.Status == state.Banned })
	poll.Until(t, "the stored status", func() bool { return store.host(o.name).Status == state.Banned })
	r.kill()

	after := store.clone()
	r2 := newRig(t, after, nil, nil)
	if h := r2.of(o.name); h.Status != state.Banned || h.Connected {
		t.Errorf("after a start: %+v", h)
	}
	r2.kill()

	r3 := newRig(t, after.clone(), []string{o.url()}, nil) // listed by the operator
	o.next().send(identity(t, 1, did('a')))
	r3.want("F56", "identity 1")

	r4 := newRig(t, after.clone(), nil, nil)
	if err := r4.Ban(o.name); err != nil {
		t.Fatal(err)
	}
	if h := newRig(t, r4.store.clone(), []string{o.url()}, nil).of(o.name); h.Status != state.Banned {
		t.Errorf("listed after the operator banned it too: %+v", h)
	}
}

// Hard case 38 (F66), and F64: commits that are dropped and counted.
func TestRefusedCommits(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	v := readVectors(t)
	broken := commitOf(did('a'), "", rev(1))
	broken.Blocks[len(broken.Blocks)-1] ^= 1
	future := tid(r.clock.now().Add(5*time.Minute + time.Second))
	near := tid(r.clock.now().Add(5*time.Minute - time.Second))
	p.send(
		frame(t, broken, 1),
		frame(t, commitOf(did('b'), "", future), 2),
		frame(t, commitOf(did('c'), "", near), 3),
		v.frame(t, "unknown-type"),
	)
	r.at(o.name, 300) // F63: what is dropped is done
	p.send(commit(t, 301, did('a'), 1))
	r.want("case 38", "commit 3", "commit 301")
	r.at(o.name, 301)
	h := r.of(o.name)
	if h.Dropped["root_hash"] != 1 || h.Dropped[dropFuture] != 1 || h.Dropped["unknown_type"] != 1 || h.LastSeq != 301 {
		t.Errorf("%+v", h)
	}
}

// F66: off passes what has no structure.
func TestVerifyOff(t *testing.T) {
	o := newOrigin(t, nil)
	store := newMemory(t)
	r := newRig(t, store, []string{o.url()}, func(c *Config) { c.Verify = VerifyOff })
	broken := commitOf(did('a'), "", rev(1))
	broken.Blocks = nil
	o.next().send(frame(t, broken, 1), frame(t, broken, 2))
	r.at(o.name, 2)
	r.want("F66", "commit 1")
	r.tick()
	r.tick()
	if got := store.repo(did('a')); got.Rev != rev(1) || !bytes.Equal(got.Commit, broken.Commit) || got.Data != nil {
		t.Errorf("%+v", got)
	}
}

// F64: what does not fit is passed on and counted.
func TestMisfits(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	o.next().send(commit(t, 1, did('a'), 1), commit(t, 2, did('a'), 3), commit(t, 3, did('a'), 4))
	r.want("F64", "commit 1", "commit 2", "commit 3")
	r.at(o.name, 3)
	if h := r.of(o.name); h.Mismatches[mismatchSince] != 1 || h.Mismatches[mismatchPrevData] != 1 || total(h.Mismatches) != 2 {
		t.Errorf("%+v", h)
	}
}

// Hard case 39 (F67): a takedown here wins.
func TestTakedownWins(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	p.send(commit(t, 1, did('a'), 1))
	r.at(o.name, 1)
	if err := r.Takedown(did('a')); err != nil {
		t.Fatal(err)
	}
	p.send(account(t, 2, did('a'), true, ""), commit(t, 3, did('a'), 2), syncFrame(t, 4, did('a'), 2), identity(t, 5, did('a')), account(t, 6, did('a'), false, "deleted"))
	r.at(o.name, 6)
	if err := r.Restore(did('a')); err != nil {
		t.Fatal(err)
	}
	p.send(account(t, 7, did('a'), true, ""), commit(t, 8, did('a'), 2))
	r.want("F67", "commit 1", "account 1 false takendown", "account 2 false takendown", "identity 5", "account 6 false takendown",
		"account 1 false deleted", "account 7 true", "commit 8")
	if h := r.of(o.name); h.Dropped[dropInactive] != 2 {
		t.Errorf("%+v", h)
	}
}

// Hard case 40 (F58): a frame that is too large is skipped, counted and logged.
func TestFrameTooBig(t *testing.T) {
	o, log := newOrigin(t, nil), &relaytest.LogBuffer{}
	r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) {
		c.MaxFrameBytes, c.Log = 5000, slog.New(slog.NewTextHandler(log, nil))
	})
	p := o.next()
	const count = 50
	for i := range count {
		p.send(make([]byte, 5001+1000*i))
	}
	p.send(identity(t, 9, did('a')))
	r.want("F58", "identity 9")
	if h := r.of(o.name); h.Dropped["frame_too_big"] != count || total(h.Failures) != 0 {
		t.Errorf("%+v", h)
	}
	if n := strings.Count(log.String(), "frame is larger than 5000 bytes (FIREHOSE_MAX_FRAME_BYTES)"); n == 0 || n == count {
		t.Errorf("%d lines, want a limited number: %s", n, log.String())
	}
}

// F58: a text message is skipped.
func TestTextMessage(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	if err := p.ws.Write(context.Background(), websocket.MessageText, identity(t, 1, did('a'))); err != nil {
		t.Fatal(err)
	}
	p.send(identity(t, 2, did('a')))
	r.want("F58", "identity 2")
	if h := r.of(o.name); h.Dropped["text"] != 1 {
		t.Errorf("%+v", h)
	}
}

// F58: a connection that is lost inside a frame leaves the cursor before it,
// and the frame does not count as skipped.
func TestLostInsideAFrame(t *testing.T) {
	for _, limit := range []int{1000, 100_000} {
		o := newOrigin(t, nil)
		r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) { c.MaxFrameBytes = limit })
		p := o.next()
		w, err := p.ws.Writer(t.Context(), websocket.MessageBinary)
		if err == nil {
			c := commitOf(did('a'), "", rev(1))
			c.Blocks = make([]byte, 9000)
			_, err = w.Write(frame(t, c, 5)[:9000]) // more than the writer buffers
		}
		if err != nil {
			t.Fatal(err)
		}
		p.close()
		r.until("a failure", o.name, func(h HostStats) bool { return h.Failures[failLost] == 1 })
		if h := r.of(o.name); h.LastSeq != state.NoSeq || total(h.Dropped) != 0 {
			t.Errorf("limit %d: %+v", limit, h)
		}
	}
}

// F17: a frame that our number makes too large is dropped, not tried for ever.
func TestRenumberedTooBig(t *testing.T) {
	o := newOrigin(t, nil)
	message := commit(t, 5, did('a'), 1)
	r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) { c.MaxFrameBytes = len(message) })
	o.next().send(message, identity(t, 6, did('a')))
	r.want("F17", "identity 6")
	if h := r.of(o.name); h.Dropped[dropTooBig] != 1 {
		t.Errorf("%+v", h)
	}
}

// F17, F67: an #account that is too big with the status of a takedown is dropped,
// since trying it again would hold up its host for ever.
func TestTakendownTooBig(t *testing.T) {
	o := newOrigin(t, nil)
	message := account(t, 2, did('a'), true, "")
	r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) {
		c.MaxFrameBytes = len(message) + 8 // a number may take nine bytes
		publish, most := c.Publish, c.MaxFrameBytes
		c.Publish = func(f *firehose.Frame) (int64, error) {
			if announced := f.Seq == 1; !announced && f.SizeBytes() > most {
				return 0, errors.New("too big")
			}
			return publish(f)
		}
	})
	p := o.next()
	if err := r.Takedown(did('a')); err != nil {
		t.Fatal(err)
	}
	p.send(message, identity(t, 3, did('a')))
	r.at(o.name, 3)
	r.want("F17", "account 1 false takendown", "identity 3")
	if h := r.of(o.name); h.Dropped[dropTooBig] != 1 {
		t.Errorf("%+v", h)
	}
}

// F54: without ws:// the connection is with TLS, and its certificate counts.
func TestTLS(t *testing.T) {
	o := newOrigin(t, func(o *origin) { o.tls = true })
	published := &stream{}
	start := func(roots *x509.CertPool) *Manager {
		m, err := New(Config{Upstreams: []string{"wss://" + o.name}, Roots: roots, Store: newMemory(t), Publish: published.publish})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	roots := x509.NewCertPool()
	roots.AddCert(o.server.Certificate())
	strict, trusting := start(nil), start(roots)
	for _, m := range []*Manager{strict, trusting} {
		if err := m.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = m.Stop(context.Background()) }()
	}
	poll.Until(t, "a refused certificate", func() bool { return strict.Stats().Hosts[0].Failures[failDial] > 0 })
	o.next().send(identity(t, 1, did('a')))
	poll.Until(t, "a frame over TLS", func() bool { return len(published.all()) == 1 })
	if s := strict.Stats(); s.Hosts[0].Connected {
		t.Errorf("%+v", s)
	}
}
