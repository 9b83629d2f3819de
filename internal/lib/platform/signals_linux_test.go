//go:build !cgo

package platform

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
)

// R2435: the kernel wakes the main thread for a signal, while this one runs on.
func TestSignalSentEarlierIsNotMissed(t *testing.T) {
	// Without a second receiver, a missed signal would end the test's process.
	spare := make(chan os.Signal, 1)
	signal.Notify(spare, syscall.SIGTERM)
	defer signal.Stop(spare)

	for round := range 100 {
		received := make(chan os.Signal, 1)
		signal.Notify(received, syscall.SIGTERM)
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		AwaitSignals()
		signal.Stop(received)
		if len(received) == 0 {
			t.Fatalf("round %d: the signal was missed", round)
		}
		<-spare
	}
}
