package aepwsserver

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

const (
	offerBatches = "permessage-deflate"
	offerAlone   = "permessage-deflate; server_no_context_takeover"
)

// inflatingWire is a subscriber that decodes as RFC 7692 says.
type inflatingWire struct {
	*wire
	offer      string
	history    []byte
	events     []string
	compressed int // messages
}

func (r *rig) subscribeOffering(offer, mode string) *inflatingWire {
	w := &inflatingWire{wire: r.dial(0), offer: offer}
	w.say(handshake(fmt.Sprint("session_id=s", len(r.wires)), "Sec-WebSocket-Extensions: "+offer))
	w.tell(fmt.Sprintf(`{"type":"subscription.requested","payload":{"types":"task.*","delivery_mode":%q}}`, mode))
	w.read = len(w.Received())
	return w
}

// receive decodes and acknowledges the complete messages that have arrived.
func (w *inflatingWire) receive() {
	for {
		rest := w.Received()[w.read:]
		size, head := frameLen(rest)
		if size < 0 || len(rest) < head+size {
			return
		}
		w.read += head + size
		text := rest[head : head+size]
		if rest[0]&0x40 != 0 {
			text = w.inflate(text)
		}
		var e written
		if err := json.Unmarshal(text, &e); err != nil {
			w.r.t.Fatalf("%v in %q", err, text)
		}
		if e.Type == "task.progress" {
			w.events = append(w.events, string(text))
			w.tell(fmt.Sprintf(`{"type":"event.acknowledged","payload":{"acknowledged_event_id":%q}}`, e.ID))
		}
	}
}

func (w *inflatingWire) inflate(payload []byte) []byte {
	blocks := slices.Concat(payload, []byte("\x00\x00\xff\xff"+deflate.FinalBlock))
	text, err := io.ReadAll(flate.NewReaderDict(bytes.NewReader(blocks), w.history))
	if err != nil {
		w.r.t.Fatalf("%s: %v", w.offer, err)
	}
	if w.compressed++; w.offer == offerBatches {
		w.history = append(w.history, text...)
	}
	return text
}

// burst publishes events that one pass delivers.
func (w *wire) burst(first, count int) {
	for i := range count {
		w.OnData([]byte(text(event(fmt.Sprint("e", first+i)))))
	}
	w.r.arrived(count)
	w.r.answered()
}

// Covers B5.
func TestCompressedDeliverySurvivesShortWritesAndFullWindows(t *testing.T) {
	for _, mode := range []string{"best_effort", "at_least_once"} {
		r := newRig(t, rigConfig{deliver: true, compress: fanout.CompressOn, settings: func(s *Settings) { s.MaxUnacked = 8 }})
		publisher, plain := r.open("p"), r.subscribeOffering("none", mode)
		var readers []*inflatingWire
		for range 3 {
			readers = append(readers, r.subscribeOffering(offerBatches, mode), r.subscribeOffering(offerAlone, mode))
		}
		random, total := rand.New(rand.NewPCG(1, 2)), 0
		for _, count := range []int{1, 12, 3, 1, 30, 7, 1, 5, 9} {
			for _, w := range readers {
				w.Room(random.IntN(1200))
				w.tell(`{"type":"capabilities.requested"}`) // its reply is uncompressed
				w.receive()
			}
			publisher.burst(total, count)
			total += count
		}
		if plain.receive(); len(plain.events) != total || plain.compressed > 0 {
			t.Fatalf("%s, no offer: %d of %d events, %d compressed", mode, len(plain.events), total, plain.compressed)
		}
		for _, w := range readers {
			w.Room(simloop.Unlimited)
			r.run()
			if w.receive(); !slices.Equal(w.events, plain.events) || w.compressed == 0 {
				t.Errorf("%s, %s: %d compressed, events:\n%s", mode, w.offer, w.compressed, strings.Join(w.events, "\n"))
			}
		}
	}
}

// Covers B5.
func TestAutoCompressesWhileTheGroupIsLarge(t *testing.T) {
	r := newRig(t, rigConfig{deliver: true, compress: fanout.CompressAuto})
	publisher, plain := r.open("p"), r.subscribeOffering("none", "best_effort")
	var group []*inflatingWire
	for range fanout.CompressAuto.MinMembers() {
		group = append(group, r.subscribeOffering(offerBatches, "best_effort"))
	}
	w := group[0]
	publisher.burst(0, 32)
	got, full := len(w.Received())-w.read, len(plain.Received())-plain.read
	if got > full*3/10 {
		t.Errorf("a burst of %d bytes took %d", full, got)
	}
	if saved, want := r.workers[0].Stats().SavedSentBytes, (full-got)*len(group); saved != int64(want) {
		t.Errorf("counted %d saved bytes, want %d", saved, want)
	}
	group[1].Reset()
	r.run()
	publisher.burst(32, 32)
	if w.receive(); len(w.events) != 64 || w.compressed != 32 {
		t.Errorf("%d of %d events were compressed, want the first 32 of 64", w.compressed, len(w.events))
	}
}

// Covers B13 and B14.
func TestCompressedInput(t *testing.T) {
	r := newRig(t, rigConfig{compress: fanout.CompressAuto, settings: func(s *Settings) { s.MaxMessageBytes = 64 << 10 }})
	var c deflate.Compressor
	compress := func(text string) string {
		return strings.TrimSuffix(string(c.AppendBlocks(nil, []byte(text))), "\x00\x00\xff\xff")
	}
	for want, payload := range map[string]string{
		"event.acknowledged e:1": compress(event("e")),
		"close 1009":             compress(event("large") + strings.Repeat(" ", 64<<10)),
		"close 1007":             "\xff\xff",
	} {
		w := r.subscribeOffering(offerBatches, "best_effort")
		w.say("\xc1" + text(payload)[1:])
		r.pass(step)
		r.answered()
		w.want("a compressed message", want)
	}
}
