package main

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// As in "sluice tail | head -1" if no second event comes. Covers R2436.
func TestFollowersEndWithTheirReader(t *testing.T) {
	relay := cmdtest.Serve(t, "SLUICE_SURFACES=aep,aepws,firehose", "SLUICE_DATA="+t.TempDir(),
		"FIREHOSE_PUBLISH_TOKEN=publisher-token", "FIREHOSE_SEQ_FLOOR=1")
	env := []string{
		"SLUICE_URL=http://" + relay.Addr, "AEPWS_TOKEN=", "FIREHOSE_PUBLISH_TOKEN=publisher-token",
	}
	run := func(t *testing.T, stdin string, args ...string) string {
		t.Helper()
		cmd, stderr := cmdtest.Command(t, env, args...)
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%q: %v: %s", args, err, stderr)
		}
		return string(out)
	}
	frame, err := (&firehose.Identity{DID: "did:web:a.example", Time: "2024-07-09T10:00:00Z"}).Append(nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	device := filepath.Join(t.TempDir(), "device")
	relay.Post(t, exampleEvent+"\n")
	run(t, `{"type":"a.b","payload":{}}`, "aepws", "emit", "-")
	run(t, string(frame), "firehose", "publish", "-")
	run(t, "", "device", "init", "--dir", device)
	run(t, "", "device", "put", "--dir", device, "notes", "one", "{}")

	// head closes the pipe after one line, and wants a quiet end with 0.
	head := func(t *testing.T, args ...string) {
		t.Helper()
		cmd, stderr := cmdtest.Command(t, env, args...)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatalf("no first line: %v", err)
		}
		_ = out.Close()
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		if !poll.Check(t, "the command ends", func() bool { return len(ended) > 0 }) {
			_ = cmd.Process.Kill()
		}
		if err := <-ended; err != nil {
			t.Errorf("%v: %s", err, stderr)
		}
		for line := range strings.Lines(stderr.String()) {
			usual := strings.Contains(line, "Ctrl-C to stop") || strings.Contains(line, "live from here")
			if !usual {
				t.Errorf("unexpected notice %q", line)
			}
		}
	}
	for name, args := range map[string][]string{
		"tail":                  {"tail", "--since", "all"},
		"tail --ws":             {"tail", "--since", "all", "--ws"},
		"aepws tail":            {"aepws", "tail", "--cursor", "start:0"},
		"aepws tail --count":    {"aepws", "tail", "--cursor", "start:0", "--count", "9"},
		"firehose tail":         {"firehose", "tail", "--cursor", "0"},
		"firehose tail --count": {"firehose", "tail", "--cursor", "0", "--count", "9"},
		"sessions --watch":      {"sessions", "--watch"},
		"device watch":          {"device", "watch", "--dir", device, "--after", "0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			head(t, args...)
		})
	}

	// A run without a reader writes nothing, so the next one must print the event.
	for name, args := range map[string][]string{
		"tail":          {"tail", "--since", "all", "--state"},
		"aepws tail":    {"aepws", "tail", "--cursor", "start:0", "--cursor-file"},
		"firehose tail": {"firehose", "tail", "--cursor", "0", "--cursor-file"},
	} {
		t.Run(name+" saves only what it wrote", func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "cursor")
			args := append(args, file)
			cmd, stderr := cmdtest.Command(t, env, args...)
			cmd.Stdout = brokenPipe(t)
			if err := cmd.Run(); err != nil {
				t.Fatalf("%v: %s", err, stderr)
			}
			before, _ := os.ReadFile(file) // may not exist yet
			head(t, args...)
			if after, err := os.ReadFile(file); err != nil || string(after) == string(before) {
				t.Errorf("the cursor has not passed the written event: %q, %v", after, err)
			}
		})
		t.Run(name+" advances only if its reader has begun", func(t *testing.T) {
			if runtime.GOOS != "linux" {
				t.Skip("only Linux tells what a pipe holds")
			}
			t.Parallel()
			file := filepath.Join(t.TempDir(), "cursor")
			// leave waits for the event, reads some of it, and returns what the command saves.
			leave := func(readBytes int64) string {
				cmd, _ := cmdtest.Command(t, env, append(args, file)...)
				out, err := cmd.StdoutPipe()
				fixture.NoError(t, err)
				fixture.NoError(t, cmd.Start())
				poll.Until(t, "the event is printed", func() bool { return platform.UnreadBytes(out.(*os.File)) > 0 })
				_, err = io.CopyN(io.Discard, out, readBytes)
				fixture.NoError(t, err)
				fixture.NoError(t, out.Close())
				fixture.NoError(t, cmd.Wait())
				saved, _ := os.ReadFile(file) // may not exist yet
				return string(saved)
			}
			before := leave(0)
			if leave(1) == before { // head, too, leaves most of a backlog in the pipe
				t.Errorf("the cursor stays at %q", before)
			}
		})
	}
}

// Without a cursor, the next run would start live, and also skip all that came in between.
//
// Covers R2436.
func TestAFirstLiveRunSavesACursorAlthoughNothingWasRead(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells what a pipe holds")
	}
	relay := cmdtest.Serve(t, "SLUICE_SURFACES=aep,aepws,firehose", "SLUICE_DATA="+t.TempDir(),
		"FIREHOSE_PUBLISH_TOKEN=publisher-token", "FIREHOSE_SEQ_FLOOR=1")
	env := []string{"SLUICE_URL=http://" + relay.Addr, "AEPWS_TOKEN=", "FIREHOSE_PUBLISH_TOKEN=publisher-token"}
	frame, err := (&firehose.Identity{DID: "did:web:a.example", Time: "2024-07-09T10:00:00Z"}).Append(nil, 1)
	fixture.NoError(t, err)

	for _, c := range []struct{ tail, publish, event, saved string }{
		{"tail --state", "emit -", exampleEvent, `"cursor"`},
		{"tail --since 1h --state", "emit -", exampleEvent, `"cursor"`}, // an age moves on, too
		{"aepws tail --cursor-file", "aepws emit -", `{"type":"a.b","payload":{}}`, ":"},
		{"firehose tail --cursor-file", "firehose publish -", string(frame), "\n"},
	} {
		file := filepath.Join(t.TempDir(), "cursor")
		tail, _ := cmdtest.Command(t, env, append(strings.Fields(c.tail), file)...)
		out, err := tail.StdoutPipe()
		fixture.NoError(t, err)
		fixture.NoError(t, tail.Start())
		poll.Until(t, "an event is printed", func() bool {
			publish, _ := cmdtest.Command(t, env, strings.Fields(c.publish)...)
			publish.Stdin = strings.NewReader(c.event)
			fixture.NoError(t, publish.Run())
			return platform.UnreadBytes(out.(*os.File)) > 0
		})
		poll.Until(t, c.tail+" saves a cursor", func() bool {
			saved, _ := os.ReadFile(file) // may not exist yet
			return strings.Contains(string(saved), c.saved)
		})
		fixture.NoError(t, out.Close())
		fixture.NoError(t, tail.Wait())
	}
}
