package deflate

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/wsframe"
)

// Covers R700, R701.
func TestNegotiate(t *testing.T) {
	const agreed = "permessage-deflate; client_no_context_takeover"
	f := func(offers, want string, wantMode Mode) {
		t.Helper()
		if got, mode := Negotiate([]byte(offers)); got != want || mode != wantMode {
			t.Errorf("%q: got %q, mode %d; want %q, mode %d", offers, got, mode, want, wantMode)
		}
	}
	f("", "", None)
	f("x-webkit-deflate-frame", "", None)
	f(extension, agreed, Batches)
	f(extension+"; client_max_window_bits", agreed, Batches)
	f(extension+";server_no_context_takeover", agreed+"; server_no_context_takeover", Alone)
	f(extension+`; server_max_window_bits="15"`, agreed+"; server_max_window_bits=15", Batches)
	f(extension+"; server_max_window_bits=9; server_no_context_takeover", agreed+"; server_max_window_bits=9; server_no_context_takeover", None)
	for _, invalid := range []string{
		"other", "server_max_window_bits", "server_max_window_bits=7", "server_max_window_bits=09",
		"client_max_window_bits=16", "server_no_context_takeover=1", "client_max_window_bits; client_max_window_bits",
	} {
		f(extension+"; "+invalid, "", None)
		f(extension+"; "+invalid+", "+extension, agreed, Batches)
	}
}

func TestAcceptsGzip(t *testing.T) {
	for value, want := range map[string]bool{"br, GZIP": true, "gzip; q=0.5": true, "gzip;q=0": false, "br": false, "": false} {
		if got := AcceptsGzip([]byte(value)); got != want {
			t.Errorf("%q: got %v", value, got)
		}
	}
}

// referenceInflate inflates flushed blocks with the standard library.
func referenceInflate(blocks []byte) (string, error) {
	text, err := io.ReadAll(flate.NewReader(strings.NewReader(string(blocks) + FinalBlock)))
	return string(text), err
}

func TestBatchNeedsNoEarlierHistory(t *testing.T) {
	event := strings.Repeat(`{"type":"tool.completed","session":"s1"}`, 9)
	texts := []string{event, "", "short", event, strings.Repeat(event, 300), event}
	var frames, blocks []byte
	for _, text := range texts {
		frames = wsframe.AppendPing(wsframe.AppendText(frames, []byte(text)), []byte("ping"))
	}
	var c Compressor
	c.AppendFrame(nil, wsframe.AppendText(nil, []byte(event)))
	c.Reset()
	var batch []byte
	for rest := frames; len(rest) > 0; {
		from := len(batch)
		batch, rest = c.AppendNext(batch, rest)
		_, payload, _ := wsframe.Cut(batch[from:])
		if batch[from] == 0xc1 {
			blocks = append(append(blocks, payload...), flushTail...)
		} else if string(batch[from:]) != "\x89\x04ping" {
			t.Errorf("unexpected frame % x", batch[from:])
		}
	}
	if got, err := referenceInflate(blocks); err != nil || got != strings.Join(texts, "") || len(batch) > len(frames)/10 {
		t.Errorf("%d bytes inflate to %d (%v)", len(batch), len(got), err)
	}
}

func TestFrameThatWouldGrowStaysPlain(t *testing.T) {
	frame := wsframe.AppendText(nil, []byte("{}"))
	if got := new(Compressor).AppendFrame(nil, frame); !bytes.Equal(got, frame) {
		t.Errorf("got % x", got)
	}
}

func TestStoredTextBetweenBatches(t *testing.T) {
	var c Compressor
	text := bytes.Repeat([]byte("data: 1\n\n"), 8000)
	blocks := c.AppendBlocks(AppendStored(c.AppendBlocks(nil, text), text), text)
	if got, err := referenceInflate(blocks); err != nil || got != strings.Repeat(string(text), 3) {
		t.Errorf("got %d bytes (%v)", len(got), err)
	}
}

// inflateInSteps inflates one message and checks the size of each step.
func inflateInSteps(t *testing.T, z *Inflater, payload string, limit int64) (string, error) {
	t.Helper()
	z.Start(wsframe.Message{Op: wsframe.OpText, Payload: []byte(payload)}, limit)
	defer z.Stop()
	for !z.Done() {
		if in, out := z.Step(); in > stepInBytes || out > 32<<10 {
			t.Errorf("a step read %d bytes and wrote %d", in, out)
		}
	}
	msg, err := z.Message()
	return string(msg.Payload), err
}

// compressedHello is from RFC 7692, section 7.2.3, like the other spellings below.
const compressedHello = "\xf2\x48\xcd\xc9\xc9\x07\x00"

// Covers R702.
func TestInflate(t *testing.T) {
	var z Inflater
	f := func(payload string, limit int64, want string, wantErr error) {
		t.Helper()
		if got, err := inflateInSteps(t, &z, payload, limit); got != want || !errors.Is(err, wantErr) {
			t.Errorf("%.20q: got %q (%v), want %q (%v)", payload, got, err, want, wantErr)
		}
	}
	const final = "\xf3\x48\xcd\xc9\xc9\x07\x00\x00"
	f(compressedHello, 4, "", wsframe.ErrMessageTooBig)
	f(compressedHello, 5, "Hello", nil)
	f("\xf2\x00\x11\x00\x00", 5, "", wsframe.ErrCompressedData) // refers to the previous message
	f("\x00\x05\x00\xfa\xffHello\x00", 5, "Hello", nil)
	f(final, 5, "Hello", nil)
	f(final+"more", 5, "", wsframe.ErrCompressedData)
	unpadded := final[:len(final)-1]
	f(unpadded+compressedHello, 10, "HelloHello", nil)
	f(unpadded+compressedHello, 9, "", wsframe.ErrMessageTooBig)
	f(unpadded+"\xf2\x00\x11\x00\x00", 10, "HelloHello", nil) // refers to the text before the final block
	f("\x01\x02\x00\xfd\xffHe\x03\x00"+unpadded+final, 12, "HeHelloHello", nil)
	f(strings.Repeat(unpadded, 9000)+"\x00", 45000, strings.Repeat("Hello", 9000), nil)
	f("\x00", 5, "", nil)
	f("", 5, "", nil)
	f("\x00\x40\x00\xbf\xffcut short", 99, "", wsframe.ErrCompressedData)
	f("\x00\x01\x00\xfe\xff\xff\x00", 5, "", wsframe.ErrTextUTF8)
	f(strings.Repeat("\x00"+flushTail, 9000)+compressedHello, 5, "Hello", nil)
}

// Empty final blocks produce nothing, but each costs a copy of the window. Covers R703.
func TestFinalBlocksCountAsWork(t *testing.T) {
	const blocks = 100
	payload := string(AppendStored(nil, make([]byte, windowBytes))) + strings.Repeat("\x03\x00", blocks) + compressedHello
	var z Inflater
	z.Start(wsframe.Message{Op: wsframe.OpBinary, Payload: []byte(payload)}, 1<<20)
	defer z.Stop()
	work := 0
	for !z.Done() {
		_, out := z.Step()
		work += out
	}
	if msg, err := z.Message(); err != nil || len(msg.Payload) != windowBytes+5 || work < blocks*windowBytes {
		t.Errorf("%d bytes (%v) for work of %d", len(msg.Payload), err, work)
	}
}

func FuzzInflate(f *testing.F) {
	f.Add("\xf3\x48\xcd\xc9\xc9\x07\x00" + compressedHello)
	f.Add(compressedHello)
	f.Fuzz(func(t *testing.T, payload string) {
		got, err := inflateInSteps(t, new(Inflater), payload, 1<<16)
		if err != nil {
			return
		}
		if want, err := referenceInflate([]byte(payload + flushTail)); err == nil && !strings.HasPrefix(got, want) { // it stops at a final block
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func FuzzNegotiate(f *testing.F) {
	f.Add(extension + "; server_max_window_bits=10")
	f.Fuzz(func(t *testing.T, offers string) {
		answer, mode := Negotiate([]byte(offers))
		if again, same := Negotiate([]byte(answer)); again != answer || same != mode || strings.ContainsAny(answer, "\r\n") {
			t.Errorf("answer %q is answered with %q", answer, again)
		}
	})
}
