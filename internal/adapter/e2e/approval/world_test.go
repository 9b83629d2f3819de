//go:build linux

package approval

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/adaptercmd"
	"github.com/sluice-relay/sluice/internal/aep/aepcmd"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// The names of the tokens. Each of ceilings also names a reader, who answers for everybody.
const (
	plain     = "plain"
	job       = "ci" // runs "sluice ask"
	owner     = "alice/adapter"
	colleague = "bob" // answers only for himself
	operator  = "ops"
)

var (
	ceilings = []string{"none", "metadata", "redacted", "full"}
	// strangers may publish, but owners keep them out of an asker's session.
	strangers = []string{colleague, "bob/adapter", "bot", operator}

	rights = map[string]string{
		job: `"publish"`, owner: `"publish"`, "bob/adapter": `"publish"`, "bot": `"observe", "publish"`,
		colleague: `"observe", "publish", "control"`, operator: `"observe", "publish", "operate"`,
	}
	sluice = cmdtest.With(aepcmd.Commands, adaptercmd.Commands)
)

type object = map[string]any

func tokenOf(name string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(name))) }

// setup describes a world. Each program is a path, or "" for this tree's code in this process.
type setup struct {
	owners, history        bool
	relay, askers, control string
}

// world is a relay with one fleet, and an adapter.
type world struct {
	*rand.Rand
	setup
	t       *testing.T
	addr    string
	home    string
	adapter adapter.Instance
	page    *page // nil if the person uses the command line
	rounds  int
}

func newWorld(t *testing.T, random *rand.Rand, s setup) *world {
	w := &world{Rand: random, setup: s, t: t, home: t.TempDir()}
	access := fmt.Sprintf("[fleet.default]\nowners = %t\n", s.owners)
	const grant = "[[grant]]\nfleet = 'default'\nname = %q\ntoken = %q\nmay = [%s]\n"
	for name, may := range rights {
		access += fmt.Sprintf(grant, name, tokenOf(name), may)
	}
	for _, name := range ceilings {
		access += fmt.Sprintf(grant+"capture = %[1]q\nanswers_for = ['*']\n", name, tokenOf(name), `"observe", "control"`)
	}
	history := "0"
	if s.history {
		history = "16MiB"
	}
	settings := []string{
		"AEP_TOKEN=" + tokenOf(plain), testrelay.Access(t, access), "SLUICE_SURFACES=aep", "SLUICE_WATCH_TICK=10ms",
		"SLUICE_HISTORY=" + history, "SLUICE_HISTORY_SYNC=off", "SLUICE_DATA=" + t.TempDir(), fmt.Sprint("AEP_BUFFER=", bufferEvents),
	}
	if s.relay == "" {
		relay := fixture.StartUnchecked(t, settings...)
		t.Cleanup(func() { fixture.Stop(t, relay) })
		w.addr = relay.Addr()
	} else {
		w.addr = testrelay.Exec(t, s.relay, []string{"serve"}, settings...).Addr
	}
	w.startAdapter()
	return w
}

func (w *world) startAdapter() {
	dir := w.t.TempDir()
	s, err := adapter.LoadSettings(dir)
	w.check(err)
	s.URL = "http://" + w.addr
	s.Token = tokenOf(owner)
	s.Listen = "127.0.0.1:0"
	s.QuestionTimeout = adapter.Duration(5 * time.Minute)
	w.check(s.Save(dir))

	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if w.askers != "" {
			w.run(ctx, w.askers, owner, "adapter", "--state-dir", dir)
		} else if err := adapter.Run(ctx, adapter.Config{Settings: s, Dir: dir, Log: slog.New(slog.DiscardHandler)}); err != nil {
			w.t.Errorf("the adapter: %v", err)
		}
	}()
	w.t.Cleanup(func() {
		stop()
		<-ended
	})
	poll.Until(w.t, "the adapter", func() bool {
		w.adapter, _ = adapter.Find(dir) // fails until it listens
		return w.adapter.PID != 0
	})
	w.hook("first", "SessionStart")
	poll.Until(w.t, "the adapter's connection", func() bool {
		status, err := adapter.ReadStatus(w.t.Context(), dir)
		return err == nil && len(status.Tools) > 0 && status.Tools[0].Connected
	})
}

// run runs a command with a token until it or ctx ends. Any goroutine.
func (w *world) run(ctx context.Context, program, token string, args ...string) (code int, output string) {
	variables := []string{"SLUICE_URL=http://" + w.addr, "AEP_TOKEN=" + tokenOf(token), "HOME=" + w.home}
	var out relaytest.LogBuffer
	if program == "" {
		env := cmdtest.Env(variables...)
		env.Stdout, env.Stderr = &out, &out
		code = sluice.RunIn(ctx, env, args...)
		return code, out.String()
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = variables
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = poll.Patience
	_ = cmd.Run() // the code says it
	return cmd.ProcessState.ExitCode(), out.String()
}

// request sends an HTTP request with a token.
func (w *world) request(token, method, path, body string) (status int, response string) {
	req, err := http.NewRequestWithContext(w.t.Context(), method, "http://"+w.addr+path, strings.NewReader(body))
	w.check(err)
	req.Header.Set("Authorization", "Bearer "+tokenOf(token))
	req.Header.Set("AEP-Version", "0.1")
	req.Header.Set("Content-Type", "application/x-ndjson")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	w.check(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	w.check(err)
	return resp.StatusCode, string(text)
}

// dial opens a socket, and sends a hello with more members.
func (w *world) dial(token, members string) *relaytest.WS {
	socket, err := relaytest.DialWS(w.addr, "/socket", relaytest.WSOptions{Token: tokenOf(token)})
	w.check(err)
	w.check(socket.SendText(`{"type":"hello","versions":["0.1"],` + members + `}`))
	return socket
}

func (w *world) readUntil(socket *relaytest.WS, isLast func(e relaytest.Envelope, text string) bool) {
	for {
		m, err := socket.Next(poll.Patience)
		w.check(err)
		e, _ := relaytest.ParseEnvelope(string(m.Data)) // a row has other members, but its type is read
		if m.Opcode == relaytest.OpText && isLast(e, string(m.Data)) {
			return
		}
	}
}

func (w *world) check(err error) {
	w.t.Helper()
	fixture.NoError(w.t, err)
}

func (w *world) oneIn(n int) bool { return w.IntN(n) == 0 }

func pick[T any](random interface{ IntN(int) int }, from ...T) T { return from[random.IntN(len(from))] }
