package relay_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// brake is a surface that holds a shutdown in its first phase.
type brake struct {
	toy
	reached, released chan struct{}
}

func (b *brake) Open(*surface.Host) (surface.Surface, surface.Hooks, error) {
	return b, surface.Hooks{}, nil
}

func (b *brake) Stop(phase surface.Phase) error {
	if phase == surface.StopWaiting {
		close(b.reached)
		<-b.released
	}
	return nil
}

// Otherwise the relay, whose port is closed by then, waits a second for that request.
// Covers R5016.
func TestAShutdownFirstEndsTheWaitsForKeptQuestions(t *testing.T) {
	t.Parallel()
	b := &brake{reached: make(chan struct{}), released: make(chan struct{})}
	env := map[string]string{
		"AEP_HOST": "127.0.0.1", "AEP_PORT": "0", "SLUICE_ADMIN": "127.0.0.1:0", "SLUICE_DATA": t.TempDir(),
		"AEP_TOKEN": fixture.Token, "SLUICE_HISTORY": "8MiB",
	}
	cfg, err := config.Read(append(config.Modules(), b), func(name string) (string, bool) { return env[name], env[name] != "" })
	fixture.NoError(t, err)
	r := fixture.Run(t, cfg)
	release := sync.OnceFunc(func() { close(b.released) })
	defer release()
	r.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
	isWaiting := func() bool {
		metrics := operatorOf(t, r).Get(t, "/metrics").Body
		return strings.Contains(string(metrics), "\nsluice_kept_waiting_requests 1\n")
	}
	const body = `{"session":"job","key":"k","taker":"t","agent":"a","data":{"kind":"input","prompt":"Why?"},"wait_ms":25000}`
	conn := r.Connect(t)
	fixture.NoError(t, conn.SendString(r.Bearing("POST", "/questions", "Bearer "+fixture.Token, body, "Content-Type: application/json")))
	poll.Until(t, "a waiting request", isWaiting)

	r.Terminate()
	<-b.reached
	if isWaiting() {
		t.Error("the request still waits")
	}
	release()
	response, err := conn.ReadResponse("POST", poll.Patience)
	fixture.NoError(t, err)
	if !strings.Contains(string(response.Body), `"state":"open"`) {
		t.Errorf("got %d %s, want an open question", response.Status, response.Body)
	}
	fixture.NoError(t, r.Wait())
}
