package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Each command reports the outage before it tries again. Covers R4690, R4691.
func TestCommandsReconnectWithStalledStderr(t *testing.T) {
	for _, command := range []string{"tail", "sessions --watch", "firehose tail", "aepws tail", "forward --to RELAY/hook"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			var attempts atomic.Int64
			relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				attempts.Add(1)
				w.WriteHeader(http.StatusServiceUnavailable)
			}))
			defer relay.Close()
			cmd := programCommand(t, strings.Fields(strings.ReplaceAll(command+" --url RELAY", "RELAY", relay.URL))...)
			cmd.Env = append(cmd.Env, "HOME="+cmd.Dir)
			cmd.Stderr = fullPipe(t)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = cmd.Process.Signal(syscall.SIGKILL) }() // fails if it has exited
			poll.Until(t, "a third attempt", func() bool { return attempts.Load() >= 3 })
			terminate(t, cmd)
		})
	}
}
