package netloop

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func TestRefusalDependsOnRequest(t *testing.T) {
	const head = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	f := func(name string, slots int, input, want string) {
		t.Helper()
		l := newLingerers(slots)
		defer l.stop()
		l.refuser.respond = func(input []byte, _ bool) []byte { return append([]byte("refused "), input...) }
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer closeListeners([]net.Listener{ln})
		client := dialTo(t, ln.Addr())
		send(t, client, input)
		nc, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		l.refuse(nc, new(listenerGroup))
		if got, err := io.ReadAll(client); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
	f("parked", 1, head, "refused "+head)
	f("parked and silent", 1, "", "refused ")
	f("no slot", 0, head, "refused "+head)
	f("no slot and silent", 0, "", "")
}

// The refusal over the spare descriptor also depends on the request.
func TestRefusalWithoutDescriptors(t *testing.T) {
	const head = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	r := refuser{respond: func(input []byte, atCap bool) []byte { return fmt.Appendf(nil, "%v %s", atCap, input) }}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closeListeners([]net.Listener{ln})
	client := dialTo(t, ln.Addr())
	send(t, client, head)
	p := spare{fd: -1}
	defer p.empty()
	poll.Until(t, "a refusal", func() bool { return p.refuseWaiting(ln, new(listenerGroup), &r) == 1 })
	if got, err := io.ReadAll(client); err != nil || string(got) != "false "+head {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestReadingRefusedHeadsIsBounded(t *testing.T) {
	if n := len(readHead(strings.NewReader(strings.Repeat("a", 1<<20)).Read)); n != requestBytes {
		t.Errorf("read %d bytes of an endless head", n)
	}
	split := io.MultiReader(strings.NewReader("a\r\n\r"), strings.NewReader("\n"), strings.NewReader("body"))
	if got := string(readHead(split.Read)); got != "a\r\n\r\n" {
		t.Errorf("read %q", got)
	}
	var r refuser
	now := time.Now()
	r.spend(now, acceptorWait)
	if a, b := r.spend(now.Add(acceptorWait), 0), r.spend(now.Add(time.Second), 0); a != 0 || b != acceptorWait {
		t.Errorf("%v left in the same second and %v in the next", a, b)
	}
}
