package aepcmd

import (
	"context"
	"testing"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// withFlags calls read with a command that has parsed args.
func withFlags(t *testing.T, flags []cli.Flag, read func(*cli.Command), args ...string) {
	t.Helper()
	cmd := &cli.Command{Flags: flags, DisableSliceFlagSeparator: true, Action: func(_ context.Context, cmd *cli.Command) error {
		read(cmd)
		return nil
	}}
	if err := cmd.Run(t.Context(), append([]string{"sluice"}, args...)); err != nil {
		t.Fatal(err)
	}
}

func TestWhatEachCommandTakesForAnAgeOrATime(t *testing.T) {
	a := &app{Env: &cmdline.Env{}}
	f := func(text string, wantOthers, wantForward bool) {
		t.Helper()
		withFlags(t, a.tailCommand().Flags, func(cmd *cli.Command) {
			o, err := a.tailOptions(cmd)
			if got := err == nil && o.Since != ""; got != wantOthers {
				t.Errorf("tail --since %q: taken %v, %v", text, got, err)
			}
		}, "--url", "http://127.0.0.1:1", "--since", text)
		for _, flag := range []string{"--since", "--until"} {
			withFlags(t, a.historyCommand().Command("export").Flags, func(cmd *cli.Command) {
				if _, err := selectionOf(cmd); (err == nil) != wantOthers {
					t.Errorf("history export %s %q: %v", flag, text, err)
				}
			}, flag, text)
		}
		if _, err := forwardSince(text); (err == nil) != wantForward {
			t.Errorf("forward --since %q: %v", text, err)
		}
	}
	for _, text := range []string{
		"0", "0s", "500ms", "90m", "2d", "1.5d", "1d12h", "106751d",
		"2026-11-30T08:00:00Z", "2026-11-30T08:00:00.25Z", "2026-11-30T08:00:00+02:00", "9999-01-01T00:00:00-08:00",
	} {
		f(text, true, true)
	}
	for _, text := range []string{"", "all", "90", "00", "1764489600"} {
		f(text, false, true)
	}
	for _, text := range []string{
		"1.5", "-1s", "+1s", "1d-1h", " 2d", "2d ", "1d 2h", "2D", "1w", "106752d", "9223372037", "now", "ALL",
		"2026-11-30", "2026-11-30T08:00:00", "2026-11-30 08:00:00Z", "2026-11-30T08:00:00 02:00", "2026-02-30T08:00:00Z",
	} {
		f(text, false, false)
	}
}

func TestForwardRoundsOnlyAnAgeDown(t *testing.T) {
	for text, age := range map[string]time.Duration{"": 0, "90": 90 * time.Second, "1500ms": 1500 * time.Millisecond} {
		earliest := time.Now().Add(-age).Truncate(time.Second)
		got, _ := forwardSince(text)
		if got.Nanosecond() != 0 || got.Before(earliest) || got.After(time.Now().Add(-age)) {
			t.Errorf("%q: got %v, want about %v", text, got, earliest)
		}
	}
	for text, want := range map[string]time.Time{"all": time.Unix(0, 0), "1970-01-01T00:00:01.25Z": time.UnixMilli(1250)} {
		if got, _ := forwardSince(text); !got.Equal(want) {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
