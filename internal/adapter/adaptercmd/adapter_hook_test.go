package adaptercmd

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// runAdapterIn runs an adapter whose relay is down, and returns the variables that lead to it.
func runAdapterIn(t *testing.T, dir string) []string {
	variables := []string{envAdapterDir + "=" + dir}
	ctx, url, ended := cmdtest.Context(t), relaytest.RefusingAddr(t), make(chan int)
	go func() {
		ended <- sluice.RunIn(ctx, cmdtest.Env(variables...), "adapter", "--listen", "127.0.0.1:0", "--url", url)
	}()
	t.Cleanup(func() { <-ended })
	poll.Until(t, "the adapter", func() bool {
		_, err := adapter.Find(dir)
		return err == nil
	})
	return variables
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Covers R4670.
func TestHookReadsAllOfAnOversizedPayload(t *testing.T) {
	variables := runAdapterIn(t, t.TempDir())
	for _, tool := range []string{"claude-code", "codex"} {
		var readers atomic.Int32
		rest := strings.NewReader(strings.Repeat("x", 48<<20))
		o := sluice.Run(t, readerFunc(func(p []byte) (int, error) {
			if readers.Add(1) > 1 {
				t.Error("two goroutines read the payload at once")
			}
			defer readers.Add(-1)
			runtime.Gosched() // gives a second reader its chance
			return rest.Read(p)
		}), variables, "adapter", "hook", tool)
		if o.Code != cmdline.ExitOK || o.Stdout != "" || o.Stderr == "" || strings.Contains(o.Stderr, "panic") || rest.Len() > 0 {
			t.Errorf("%s: got %+v, with %d bytes unread", tool, o, rest.Len())
		}
	}
}

// Covers R4670.
func TestDrainedPayloadIsNotSent(t *testing.T) {
	body := &hookBody{rest: strings.NewReader("the middle and the end")}
	body.drain()
	if n, err := body.Read(make([]byte, 8)); n > 0 || err == nil || errors.Is(err, io.EOF) {
		t.Errorf("got %d, %v; the adapter would take the payload for complete", n, err)
	}
}

// Covers R4670: Claude Code's payload is first read by the hook itself, Codex's by the transport.
func TestPanicOfAHookIsNoDecision(t *testing.T) {
	variables := runAdapterIn(t, t.TempDir())
	for _, args := range []string{"claude-code", "claude-code --rewake", "codex"} {
		broken := readerFunc(func([]byte) (int, error) { panic("broken input") })
		o := sluice.Run(t, broken, variables, strings.Fields("adapter hook "+args)...)
		if o.Code != cmdline.ExitOK || o.Stdout != "" || !strings.Contains(o.Stderr, "panic: broken input") {
			t.Errorf("%s: got %+v", args, o)
		}
	}
}
