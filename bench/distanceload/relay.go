package distanceload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
)

// relayAt returns a relay with the settings of "sluice init", and a grant for each fleet.
func relayAt(distance server.Distance) server.Spec {
	spec := server.Sluice("SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "SLUICE_DELAY=250ms", "SLUICE_PUSH=off")
	spec.Distance = distance
	spec.Prepare = func(_ context.Context, s *server.Server) ([]string, error) {
		const grant = "[[grant]]\nname = \"f%d\"\nfleet = \"f%[1]d\"\ntoken = %q\nmay = [\"publish\", \"observe\"]\n"
		var text []byte
		for fleet := range maxFleets {
			text = fmt.Appendf(text, grant, fleet, tokenOf(fleet))
		}
		file := filepath.Join(s.Dir, "access.toml")
		return []string{"SLUICE_ACCESS=" + file}, os.WriteFile(file, text, 0o600)
	}
	return spec
}

func tokenOf(fleet int) string { return fmt.Sprint("distance-benchmark-", fleet) }

// relay takes events on WebSockets, and delivers them over SSE. It holds a publisher back by not
// reading, so it owes the readers all that was written.
type relay struct{ addr string }

// newConnections opens one for each request, and asks for no compression.
var newConnections = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}

// request returns the body of a successful answer, which the end of ctx closes.
func (r relay) request(ctx context.Context, c *http.Client, method, target string, fleet int, body []byte) (io.Reader, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+r.addr+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Authorization": {"Bearer " + tokenOf(fleet)}, "Aep-Version": {"0.1"}, "Content-Type": {"application/x-ndjson"}}
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = response.Body.Close() })
	if response.StatusCode >= http.StatusMultipleChoices {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 200))
		return nil, fmt.Errorf("%s %s: %s: %s", method, target, response.Status, text)
	}
	return response.Body, nil
}

func (r relay) follow(ctx context.Context, fleet int) (io.Reader, error) {
	return r.request(ctx, newConnections, http.MethodGet, "/stream?cursor=now", fleet, nil)
}

func (r relay) connect(ctx context.Context, s *session, fail func(error)) (func(int) error, error) {
	conn, err := dial(ctx, r.addr)
	if err != nil {
		return nil, err
	}
	if s.size == smallBytes {
		// The kernel would otherwise queue megabytes, which must all be delivered at the end.
		_ = conn.SetWriteBuffer(32 << 10)
	}
	if _, err := conn.Write(load.Upgrade("/socket", tokenOf(s.fleet))); err != nil {
		return nil, err
	}
	if _, err := conn.await("HTTP/1.1 101"); err != nil {
		return nil, err
	}
	go func() {
		// An event that the relay refuses shows as a loss, so its answers need no parser.
		_, _ = io.Copy(io.Discard, conn.input)
		fail(fmt.Errorf("the publisher of session %d was disconnected", s.number))
	}()
	frames := load.Messages(`{"type":"hello","versions":["0.1"],"role":"emitter"}`)
	var event []byte
	return func(n int) error {
		for range n {
			event = s.appendEvent(event[:0], s.owed.Add(1)-1)
			frames = load.AppendMessage(frames, event)
		}
		_, err := conn.Write(frames)
		frames = frames[:0]
		return err
	}, nil
}
