package relay

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestAdminListenerWaitsForItsAddress(t *testing.T) {
	f := func(cause error, wantStarted bool, wantWarnings int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			comes := time.Now().Add(25 * time.Minute)
			started := false
			stop := retryAdmin(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), func(context.Context) error {
				if started {
					t.Error("the listener is started twice")
				}
				if time.Now().Before(comes) {
					return &net.OpError{Op: "listen", Err: cause}
				}
				started = true
				return nil
			})
			time.Sleep(time.Hour)
			stop()
			if got := strings.Count(log.String(), "no admin listener"); started != wantStarted || got != wantWarnings {
				t.Errorf("%v: started %v, %d warnings", cause, started, got)
			}
		})
	}
	f(syscall.EADDRINUSE, true, 3)
	f(syscall.EADDRNOTAVAIL, true, 3)
	f(&net.DNSError{IsNotFound: true}, true, 3)
	f(&net.DNSError{IsTimeout: true}, true, 3)
	f(syscall.EACCES, false, 1)
}

// In a rolling update, a crowd can use up the descriptors while the old relay holds the port.
func TestAdminListenerOutlastsAPassingErrorOfAnotherKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := []error{syscall.EADDRINUSE, syscall.EMFILE, nil}
		stop := retryAdmin(t.Context(), slog.New(slog.DiscardHandler), func(context.Context) error {
			err := results[0]
			results = results[1:]
			return err
		})
		time.Sleep(time.Minute)
		stop()
		if len(results) > 0 {
			t.Errorf("it has given up before %v", results)
		}
	})
}
