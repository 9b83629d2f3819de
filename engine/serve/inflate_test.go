package serve

import (
	"compress/gzip"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

const gzipField = "Content-Encoding: gzip"

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func newGzipRig(t testing.TB, a *app, budgetBytes int64) *rig {
	return newRigConfig(t, Config{Handler: a, Budget: NewBudget(budgetBytes), DecodeBodies: true})
}

func TestContentCodings(t *testing.T) {
	r := newGzipRig(t, &app{}, 1<<20)
	f := func(in, want string) {
		t.Helper()
		whole, split := r.dial(), r.dial()
		whole.send(in)
		split.sendBytes(in)
		for _, got := range []string{whole.statuses(), split.statuses()} {
			if !strings.HasPrefix(got, want) {
				t.Errorf("%.100q: got %q, want %q", in, got, want)
			}
		}
	}
	hello := gzipped("hello")
	f(post("/echo", hello, gzipField)+get("/now"), "OK hello|OK /now|")
	f(strings.Replace(chunked("/echo", hello, 3), "\r\n", "\r\n"+gzipField+"\r\n", 1), "OK hello|")
	f(post("/echo", hello+hello, "Content-Encoding: identity, X-GZIP"), "OK hellohello|")
	f(post("/echo", "plain", "Content-Encoding: identity"), "OK plain|")
	f(post("/echo", "", gzipField), "OK|")
	f(request("PUT", "/echo", "raw", gzipField, "Content-Length: 3"), "OK raw|")
	f(post("/refuse", "x", "Content-Encoding: br"), "Unauthorized|")
	f(post("/echo", "x", "Content-Encoding: br", "Expect: 100-continue"), `Unsupported Media Type Content-Encoding "br"`)
	f(post("/echo", hello, gzipField, gzipField), `Unsupported Media Type Content-Encoding "gzip, gzip"`)
	for _, bad := range []string{"plain text, not gzip", hello[:12], hello + "x", hello[:len(hello)-1] + "\x01"} {
		f(post("/echo", bad, gzipField), "Bad Request request body is not valid gzip")
	}
}

func TestInflatingSharesTheLoop(t *testing.T) {
	noise := make([]byte, 300<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := strings.Repeat("a", 1<<20) + string(noise)
	a := &app{}
	r := newGzipRig(t, a, 8<<20)
	in := []byte(post("/echo", gzipped(text), gzipField) + get("/now"))

	s := r.dial()
	s.deliver(in)
	if n := len(a.bodies[0].text); n == 0 || n > inflateShare+inflateOutBytes {
		t.Errorf("one read inflated %d bytes", n)
	}
	r.run()
	if s.statuses() != "OK "+text+"|OK /now|" {
		t.Error("the answers are wrong or out of order")
	}

	for _, sent := range []int{100, len(in)} { // waiting for input, and paused
		s = r.dial()
		s.deliver(in[:sent])
		s.hangUp()
		if done := a.bodies[len(a.bodies)-1].done; done != 1 || r.budget.UsedBytes() != 0 {
			t.Errorf("lost after %d bytes: Done called %d times, %d bytes held", sent, done, r.budget.UsedBytes())
		}
	}
}

func TestPipelinedBodiesHaveOneShare(t *testing.T) {
	a := &app{}
	r := newGzipRig(t, a, 8<<20)
	s, other := r.dial(), r.dial()
	s.deliver([]byte(strings.Repeat(post("/echo", gzipped(strings.Repeat("a", inflateShare/2)), gzipField), 10)))
	other.deliver([]byte(get("/now")))
	if len(a.bodies) > 2 {
		t.Errorf("%d bodies were inflated before the next turn", len(a.bodies))
	}
	r.run()
	if n := len(s.answers()); n != 10 {
		t.Errorf("%d answers, want 10", n)
	}
}

func TestInflatingIsBounded(t *testing.T) {
	f := func(budgetBytes int64, body, want string) {
		t.Helper()
		s := newGzipRig(t, &app{}, budgetBytes).dial()
		s.send(post("/echo", body, gzipField))
		if got := s.statuses(); !strings.HasPrefix(got, want) {
			t.Errorf("got %.100q, want %q", got, want)
		}
	}
	emptyBlocks := gzipped("")[:10] + strings.Repeat("\x00\x00\x00\xff\xff", 30_000)
	f(1<<20, emptyBlocks, "Bad Request gzip overhead is larger than 131072 bytes")
	f(1000, gzipped("a"), "Service Unavailable pending input is larger than 1000 bytes")
	f(decoderBytes+1000, emptyBlocks, "Service Unavailable pending input")
	f(4<<20, strings.Repeat(gzipped(strings.Repeat("a", 1<<20)), 1000), "Service Unavailable|") // the body's own limit
}

// FuzzInflate compares a body that arrives in two reads with compress/gzip.
func FuzzInflate(f *testing.F) {
	f.Add(gzipped("hello")+gzipped(strings.Repeat("a", 200_000)), uint16(9))
	f.Add(gzipped("hello")[:15], uint16(3))
	f.Fuzz(func(t *testing.T, body string, cut uint16) {
		if body == "" || len(body) > 8<<10 {
			return
		}
		var want []byte
		z, err := gzip.NewReader(strings.NewReader(body))
		if err == nil {
			want, err = io.ReadAll(z)
		}
		s := newGzipRig(t, &app{}, 64<<20).dial()
		in := post("/echo", body, gzipField)
		at := len(in) - 1 - int(cut)%len(body)
		s.send(in[:at])
		s.send(in[at:])
		got := s.answers()
		if len(got) != 1 || (got[0].status == 200) != (err == nil) || err == nil && got[0].body != string(want) {
			t.Errorf("got %.100v, want %.100q, %v", got, want, err)
		}
	})
}
