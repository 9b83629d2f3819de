package forward

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4072.
func TestLargeEventReachesASlowWebhook(t *testing.T) {
	text := fmt.Appendf(nil, `{"x":%q}`, strings.Repeat("x", 400_000))
	f := func(rate int, hidden time.Duration, wantAttempts int) {
		synctest.Test(t, func(t *testing.T) {
			hook, _ := NewWebhook("http://webhook", "", "", nil)
			attempts := 0
			stop := relaytest.ServeSlowly(hook.transport, rate, func(_ http.ResponseWriter, r *http.Request) {
				attempts++
				_, _ = io.Copy(io.Discard, r.Body)
				_ = client.Pause(r.Context(), hidden)
			})
			defer stop()
			s := &sender{ctx: t.Context(), now: time.Now, pause: client.Pause, Options: Options{
				Webhook: hook, RetryFor: time.Hour, Log: func(string) {},
			}}
			if r, err := s.deliver(&render.Event{}, text); err != nil || r.outcome != accepted || attempts != wantAttempts {
				t.Errorf("%+v, %v after %d attempts, want %d", r, err, attempts, wantAttempts)
			}
		})
	}
	f(4000, 0, 1)
	f(1<<30, 90*time.Second, 2)
}
