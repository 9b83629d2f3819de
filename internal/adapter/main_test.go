//go:build linux

package adapter

import (
	"os"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	replyTimeout, probeTimeout, drainTimeout = time.Minute, time.Minute, time.Minute // for slow machines
	os.Exit(m.Run())
}

func shorten(t *testing.T, timeout *time.Duration) {
	old := *timeout
	*timeout = time.Millisecond
	t.Cleanup(func() { *timeout = old })
}
