package fleetload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
)

// The first messages of sockets.
const (
	emitterHello  = `{"type":"hello","versions":["0.1"],"role":"emitter"}`
	consumerHello = `{"type":"hello","versions":["0.1"],"role":"consumer"}`
)

// asEvents is the header of a request with events.
var asEvents = http.Header{"Aep-Version": {"0.1"}, "Content-Type": {"application/x-ndjson"}}

// withToken returns a copy of a header that has a bearer token too.
func withToken(header http.Header, token string) http.Header {
	header = header.Clone()
	header.Set("Authorization", "Bearer "+token)
	return header
}

// exchange makes a request, and copies the answer to out. Any status but 2xx is an error.
func exchange(ctx context.Context, c *http.Client, method, url string, header http.Header, body []byte, out io.Writer) error {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header = header
	answer, err := c.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode/100 != 2 {
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 300))
		return fmt.Errorf("%s: %s: %s", r.URL.Path, answer.Status, bytes.TrimSpace(text))
	}
	_, err = io.Copy(out, answer.Body)
	return err
}
