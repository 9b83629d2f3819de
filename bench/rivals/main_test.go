package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// TestNotAWebSocket checks that a plain request to /ws ends with an error.
func TestNotAWebSocket(t *testing.T) {
	forEachRival(t, func(t *testing.T, addr string) {
		for _, path := range []string{"/ws", "/pub", "/nothing"} {
			r, err := http.Get("http://" + addr + path)
			if err != nil {
				t.Fatal(err)
			}
			_ = r.Body.Close()
			if r.StatusCode < 400 {
				t.Errorf("%s: status %d", path, r.StatusCode)
			}
		}
	})
}

// TestRun checks the command line up to a serving process and its end.
func TestRun(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := listener.Addr().String()
	_ = listener.Close()

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, []string{"floor", "-addr", addr}, io.Discard) }()
	for {
		select {
		case err := <-ended:
			t.Fatalf("ended at once: %v", err)
		default:
		}
		if c, err := net.Dial("tcp", addr); err == nil {
			_ = c.Close()
			break
		}
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("ended with %v", err)
	}
}

// TestExitCodes checks the codes of wrong arguments and of a failure.
func TestExitCodes(t *testing.T) {
	for _, args := range [][]string{
		nil,
		{"nobody", "-addr", "127.0.0.1:0"},
		{"floor"},
		{"floor", "-addr", "x", "y"},
		{"floor", "-nothing"},
		{"floor", "-addr", "127.0.0.1:0", "-loops", "0"},
	} {
		err := run(t.Context(), args, io.Discard)
		if code := exitCode(err); err == nil || code != exitUsage {
			t.Errorf("%q: %v, code %d, want %d", args, err, code, exitUsage)
		}
	}
	if code := exitCode(errors.New("no port")); code != exitFailure {
		t.Errorf("failure: code %d, want %d", code, exitFailure)
	}
}

// TestList checks that each rival is in the list.
func TestList(t *testing.T) {
	var out bytes.Buffer
	if err := run(t.Context(), []string{"list"}, &out); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != len(rivals) {
		t.Fatalf("%d lines, want %d", len(lines), len(rivals))
	}
	for i, r := range rivals {
		if name, _, _ := strings.Cut(lines[i], " "); name != r.name {
			t.Errorf("line %d names %q, want %q", i, name, r.name)
		}
	}
}
