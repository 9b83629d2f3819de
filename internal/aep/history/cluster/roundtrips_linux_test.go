package cluster

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
)

// recordClient passes one connection on to a server. sent gets what the client has sent,
// once it has closed.
func recordClient(t *testing.T, serverURL string) (url string, sent <-chan []byte) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	result := make(chan []byte, 1)
	go func() {
		var record bytes.Buffer
		defer func() { result <- record.Bytes() }()
		client, err := listener.Accept()
		if err != nil {
			return
		}
		defer client.Close()
		server, err := net.Dial("tcp", strings.TrimPrefix(serverURL, "nats://"))
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		io.Copy(server, io.TeeReader(client, &record))
	}()
	return "nats://" + listener.Addr().String(), result
}

// Covers R866.
func TestPermissionsAreTriedTogether(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	openRig(t, cfg) // the streams exist from here on
	var sent <-chan []byte
	cfg.URL, sent = recordClient(t, cfg.URL)
	began := time.Now()
	openRig(t, cfg).Close()
	// The client also sends a ping each second.
	flushes := bytes.Count(<-sent, []byte("PING\r\n")) - int(time.Since(began)/time.Second)
	if flushes > 3 {
		t.Errorf("waited for %d flushes, want one each for the connection, the log and the bucket", flushes)
	}
}

// Covers R1621.
func TestLoadTakesFewRequests(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.MaxBytes = 64 << 20
	cfg.Heartbeat = time.Hour // so that only Load sends
	r := openRig(t, cfg)
	fill := func(name string) (last uint64) {
		for i := range 250 {
			last = r.add(fmt.Sprint(name, i, strings.Repeat("x", 32<<10)))
		}
		return last
	}
	x := item("x", []byte("x"))
	f := func(when string, most uint64) {
		t.Helper()
		before := r.conn.client().Stats().OutMsgs
		r.expectLoad(nil, x)
		if n := r.conn.client().Stats().OutMsgs - before; n > most {
			t.Errorf("%d requests %s, want at most %d", n, when, most)
		}
	}
	r.saveItems(true, fill("a"), x)
	f("with the save at the end", 5)
	fill("b")
	f("with 8 MiB after the save", 25)
}
