//go:build linux

package publishfaults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/ask"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// sessionCount is how many sessions share the events of emit and the adapter.
const sessionCount = 4

// publisher is one of our publishers, running.
type publisher struct {
	types []string // of the events that send causes
	// send hands over the events [from, to) without waiting for the relay. Any goroutine.
	send func(from, to int)
	// finish ends the publisher and checks its own account.
	finish func()
}

var publishers = map[string]func(*testing.T, *relay) publisher{
	"emit":      func(t *testing.T, r *relay) publisher { return startEmit(t, r, "--batch=400", "--linger=1ms") },
	"emit --ws": func(t *testing.T, r *relay) publisher { return startEmit(t, r, "--ws") },
	"adapter":   startAdapter,
	"ask":       startAsk,
}

// count returns how many different events of the publisher a log has.
func (p publisher) count(log []event) int { return countOf(log, p.types...) }

func countOf(log []event, types ...string) int {
	ids := map[string]bool{}
	for _, e := range log {
		if slices.Contains(types, e.Type) {
			ids[e.ID] = true
		}
	}
	return len(ids)
}

// backlog is an input that holds all lines of a test, where a pipe would fill up.
type backlog struct {
	lines  chan string
	unread strings.Reader
}

func (b *backlog) Read(p []byte) (int, error) {
	if b.unread.Len() == 0 {
		line, open := <-b.lines
		if !open {
			return 0, io.EOF
		}
		b.unread.Reset(line + "\n")
	}
	return b.unread.Read(p)
}

func startEmit(t *testing.T, r *relay, flags ...string) publisher {
	input := &backlog{lines: make(chan string, eventCount)}
	endInput := sync.OnceFunc(func() { close(input.lines) })
	args := append([]string{"emit", "--url", "http://" + r.addr}, flags...)
	cmd := process.Command(program, args, "AEP_TOKEN="+token, "HOME="+t.TempDir(), "XDG_STATE_HOME=")
	cmd.Stdin = input
	emit, err := process.Start(cmd)
	must(t, err)
	t.Cleanup(emit.Kill)
	t.Cleanup(endInput)
	return publisher{
		types: []string{"progress.status"},
		send: func(from, to int) {
			for i := from; i < to; i++ {
				input.lines <- relaytest.Event{
					Session: fmt.Sprint("s", i%sessionCount), Seq: uint64(i / sessionCount),
					Data: fmt.Sprintf(`{"text":"%0300d"}`, i),
				}.JSON()
			}
		},
		finish: func() {
			endInput()
			must(t, emit.AwaitExit())
			if want := fmt.Sprintf("%d events in, 0 refused", eventCount); !strings.Contains(emit.Tail(), want) {
				t.Errorf("emit does not say %q:\n%s", want, emit.Tail())
			}
		},
	}
}

// postHook posts a hook as Claude Code does over HTTP. Instance.Hook would give up after
// two seconds, which a busy machine can exceed.
func postHook(ctx context.Context, to adapter.Instance, payload string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+to.Address+"/hooks/claude-code", strings.NewReader(payload))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+to.Key)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

func startAdapter(t *testing.T, r *relay) publisher {
	dir := t.TempDir()
	settings, err := adapter.LoadSettings(dir)
	must(t, err)
	settings.URL = r.addr
	settings.Token = token
	settings.Listen = "127.0.0.1:0"
	ended := make(chan error, 1)
	go func() {
		ended <- adapter.Run(t.Context(), adapter.Config{Settings: settings, Dir: dir, Log: slog.New(slog.DiscardHandler)})
	}()
	t.Cleanup(func() { must(t, <-ended) })
	var instance adapter.Instance
	poll.NoError(t, func() (err error) {
		instance, err = adapter.Find(dir)
		return err
	})
	return publisher{
		types: []string{"tool.requested"},
		send: func(from, to int) {
			const hook = `{"session_id":"s%d","hook_event_name":"PreToolUse","tool_name":"Read","tool_use_id":"t%d","tool_input":{}}`
			for i := from; i < to; i++ {
				if err := postHook(t.Context(), instance, fmt.Sprintf(hook, i%sessionCount, i)); err != nil {
					t.Errorf("hook %d: %v", i, err)
				}
			}
		},
		finish: func() {
			poll.NoError(t, func() error {
				status, err := adapter.ReadStatus(t.Context(), dir)
				if err != nil {
					return err
				}
				if s := status.Tools[0]; s.Pending+s.Refused+s.Dropped > 0 || s.Sent < eventCount {
					return fmt.Errorf("the adapter's status is %+v", s)
				}
				return nil
			})
		},
	}
}

var query = hooks.Query{Prompt: aep.Prompt{Before: "Deploy?"}, Timeout: time.Hour}

func askConfig(t *testing.T, r *relay) ask.Config {
	settings, err := adapter.LoadSettings(t.TempDir())
	must(t, err)
	to, err := client.New(r.addr, token)
	must(t, err)
	t.Cleanup(to.HTTP.CloseIdleConnections)
	return ask.Config{Relay: to, Names: settings, Redactor: redact.New(redact.Options{}), Notice: func(string) {}}
}

// Covers R2254.
func TestAnAskerThatGivesUpSaysSo(t *testing.T) {
	cfg := askConfig(t, newRelay(t, fault{}))
	cfg.FirstContact = time.Millisecond
	if _, err := ask.Run(t.Context(), query, cfg); err == nil || !strings.Contains(err.Error(), "did not take the question") {
		t.Errorf("at a closed port: %v", err)
	}
}

// startAsk asks a question for every two events: a session's start and the question.
// In the end it withdraws them all.
func startAsk(t *testing.T, r *relay) publisher {
	cfg := askConfig(t, r)
	// All askers share this process, so on a busy machine one may get no turn for longer
	// than it would wait for the relay (R2254).
	cfg.FirstContact = query.Timeout
	var unconfirmed atomic.Int64
	cfg.Notice = func(text string) {
		if strings.Contains(text, "may still show the question") {
			unconfirmed.Add(1)
		}
	}
	ctx, withdraw := context.WithCancel(t.Context())
	var askers sync.WaitGroup
	t.Cleanup(askers.Wait)
	return publisher{
		types: []string{"session.started", "attention.requested"},
		send: func(from, to int) {
			for range (to - from) / 2 {
				askers.Go(func() {
					if _, err := ask.Run(ctx, query, cfg); !errors.Is(err, ask.ErrInterrupted) {
						t.Errorf("ask: %v", err)
					}
				})
			}
		},
		finish: func() {
			withdraw()
			askers.Wait()
			// An asker waits only a few seconds for its outcome, and then warns (R2253).
			confirmed := eventCount/2 - int(unconfirmed.Load())
			if ended := countOf(r.log(), "session.ended"); ended < confirmed {
				t.Errorf("%d askers take their outcome for confirmed, but the log has %d", confirmed, ended)
			}
		},
	}
}
