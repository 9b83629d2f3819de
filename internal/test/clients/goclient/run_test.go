package goclient

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/engine/client"
)

// Covers R5100.
func TestARunEndsHoweverItsWorkDoes(t *testing.T) {
	t.Parallel()
	c := connect(t, client.Options{URL: startRelay(t)})
	boom := errors.New("boom")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cases := []struct {
		work       func(context.Context, *client.Run) error
		end        string
		err, panic error
	}{
		{work: func(context.Context, *client.Run) error { panic(boom) }, end: "run.failed", panic: boom},
		{work: func(context.Context, *client.Run) error { runtime.Goexit(); return nil }, end: "run.failed"},
		{work: func(context.Context, *client.Run) error { return boom }, end: "run.failed", err: boom},
		{work: func(ctx context.Context, run *client.Run) error {
			_, err := run.Emit(ctx, "run.finished", map[string]string{"summary": "its own end"})
			return err
		}, end: "run.finished"},
		{work: func(ctx context.Context, _ *client.Run) error {
			cancel()
			return ctx.Err()
		}, end: "run.cancelled", err: context.Canceled},
	}
	var want, got []string
	for i, test := range cases {
		var err, cause error
		var running sync.WaitGroup
		running.Go(func() {
			defer func() { cause, _ = recover().(error) }()
			err = c.Session("s").Run(ctx, "", test.work)
		})
		running.Wait()
		if !errors.Is(err, test.err) || !errors.Is(cause, test.panic) {
			t.Errorf("run %d returns %v, and panics with %v", i, err, cause)
		}
		want = append(want, "run.started", test.end)
	}
	wantKind(t, c.Session("s").Run(ctx, "", nil), client.KindCancelled)
	_, err := c.Session("s").Emit(t.Context(), "session.ended", nil)
	must(t, err)
	for item, err := range c.Follow(t.Context(), client.FollowOptions{Cursor: "start"}) {
		must(t, err)
		if item.Event.Type == "session.ended" {
			break
		}
		got = append(got, item.Event.Type)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the session has %v, want %v", got, want)
	}
}

// Covers R5100.
func TestTheWithdrawalOfOneKeptQuestionEndsTheOthersOfItsRun(t *testing.T) {
	t.Parallel()
	c := connect(t, client.Options{URL: startRelay(t, "SLUICE_HISTORY=1GiB", "SLUICE_DATA="+t.TempDir())})
	s := c.Session("s")
	err := s.Run(t.Context(), "", func(ctx context.Context, run *client.Run) error {
		var asking sync.WaitGroup
		defer asking.Wait()
		for _, key := range []string{"first", "second"} {
			asking.Go(func() { _, _ = run.Ask(ctx, client.Question{Prompt: "Pay?", Key: key}) })
			for _, err := range c.Follow(ctx, client.FollowOptions{Filter: map[string]any{"sluicekey": key}, Cursor: "start"}) {
				must(t, err)
				break
			}
		}
		_, err := s.Withdraw(t.Context(), "first")
		return err
	})
	wantKind(t, err, client.KindCancelled)
	_, err = s.Ask(t.Context(), client.Question{Prompt: "Pay?", Key: "second", NoWait: true})
	wantKind(t, err, client.KindCancelled)
}
