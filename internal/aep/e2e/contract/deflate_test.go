package contract

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R700, R702.
func TestCompressSettingDecidesNegotiation(t *testing.T) {
	t.Parallel()
	hello := fixture.HelloBoth + strings.Repeat(" ", 1000)
	frame := compressedText(hello)
	for setting, want := range map[string]string{"auto": "permessage-deflate; client_no_context_takeover", "off": ""} {
		t.Run(setting, func(t *testing.T) {
			f := fixture.Start(t, map[string]string{"SLUICE_COMPRESS": setting})
			w := f.Dial(t, relaytest.WSOptions{Headers: []string{"Sec-WebSocket-Extensions: permessage-deflate"}})
			if got := w.Response.Header.Get("Sec-WebSocket-Extensions"); got != want {
				t.Fatalf("extensions %q, want %q", got, want)
			}
			if err := w.SendFrame(frame); err != nil {
				t.Fatal(err)
			}
			if want == "" {
				w.Closes(1002)
				return
			}
			w.Frame("hello")
			s, err := f.Server.Monitor().Snapshot(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got, saved := s.Metrics().Find("sluice_compression_saved_received_bytes_total").Value, len(hello)-len(frame.Payload); int(got) != saved {
				t.Errorf("saved %v bytes, want %d", got, saved)
			}
		})
	}
}

// Covers R703.
func TestCompressedInputSurvivesDisconnect(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	consumer := f.Socket(t, "")
	consumer.Subscribe(`{"type":"subscribe","id":"all"}`)
	w := f.SocketWith(t, "", relaytest.WSOptions{Headers: []string{"Sec-WebSocket-Extensions: permessage-deflate"}})
	const event = `{"aep":"0.1","id":"last","type":"agent.presence","time":"2026-01-01T00:00:00Z","source":"aep://h/agent/a","agent":"a"}`
	// More than is inflated for a lost connection, with little input behind it.
	input := compressedText("{}" + strings.Repeat(" ", 12<<20)).Bytes()
	if err := w.Send(append(input, compressedText(event).Bytes()...)); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	if got := consumer.Text(); !strings.Contains(got, `"id":"last"`) {
		t.Errorf("got %s", got)
	}
}

func compressedText(text string) relaytest.Frame {
	var c deflate.Compressor
	c.Reset()
	frame, _ := c.AppendNext(nil, wsframe.AppendText(nil, []byte(text)))
	_, payload, _ := wsframe.Cut(frame)
	return relaytest.Frame{Opcode: 1, RSV: 4, Payload: payload}
}
