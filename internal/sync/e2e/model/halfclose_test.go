package model

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R730, R732.
func TestSpooledPushAndLongPollAreAnsweredAfterHalfClose(t *testing.T) {
	s := newSite(t)
	a := s.account("o")
	halfClose := func(method, path, body string, want int) {
		conn := s.dial()
		defer func() { _ = conn.Close() }()
		if _, err := io.WriteString(conn, a.head(method, path, fmt.Sprint("Content-Length: ", len(body)))+body); err != nil {
			t.Fatal(err)
		}
		_ = relaytest.CloseWrite(conn)
		if res, err := readAnswer(conn, method); err != nil || res.status != want {
			t.Fatalf("%s %s: status %d, %v; want %d", method, path, res.status, err, want)
		}
	}
	a.pushed(0, 0)
	halfClose("GET", "/v1/events/wait?ownerId="+a.owner+"&timeout=60000", "", 204)
	var envelopes []string
	for i := range 100 {
		envelopes = append(envelopes, a.envelope(fmt.Sprint(i), "", strings.Repeat("x", 40_000)))
	}
	halfClose("POST", "/v1/events", a.body(envelopes...), 200)
}
