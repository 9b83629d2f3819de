package aepcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// redrawEvery is how soon the screen follows a change of the rows or of its size.
const redrawEvery = 200 * time.Millisecond

// Control sequences of ECMA-48. None sets a mode, so however the command ends,
// there is nothing to restore, and the last picture stays.
const (
	cursorHome  = "\x1b[H"
	eraseScreen = "\x1b[2J"
	eraseLine   = "\x1b[K"
	eraseBelow  = "\x1b[J"
)

// watchSessions runs "sessions --watch" until a signal or a closed pipe.
func (a *app) watchSessions(ctx context.Context, cmd *cli.Command, filter sessions.Filter) error {
	cmdline.RunUntilStopped(ctx)
	for _, name := range []string{flagSessionsSince, flagSessionsLimit} {
		if cmd.IsSet(name) {
			return cmdline.UsageError{Err: fmt.Errorf("--%s cannot be combined with --%s", flagSessionsWatch, name)}
		}
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	ctx, stop := a.UntilSignal(ctx)
	ctx, cancel := a.UntilReaderGone(ctx)
	defer cancel()
	var painter sync.WaitGroup
	var w sessions.Watcher = &sessionLines{env: a.Env, json: cmd.Bool(flagSessionsJSON)}
	if !cmd.Bool(flagSessionsJSON) && cmdline.Terminal(a.Stdout) != nil && a.Variable("TERM") != "dumb" {
		screen := &sessionScreen{out: a.Stdout}
		painter.Go(func() { screen.paint(ctx) })
		w = screen
	}
	err = sessions.Watch(ctx, relay, filter, w)
	stop()
	painter.Wait()
	if err == nil || platform.BrokenPipe(err) {
		return nil
	}
	return cmdline.WithTokenHint(cmd, "sessions", err)
}

// sessionLines prints a watch as lines, and outages on standard error.
type sessionLines struct {
	env      *cmdline.Env
	json     bool
	view     sessions.View
	down     bool
	outdated string // of the last snapshot
}

func (l *sessionLines) Outage(text string) {
	l.down = true
	fmt.Fprintf(l.env.Notices(), "sluice sessions: %s\n", text)
}

func (l *sessionLines) Frame(f sessions.Frame) (err error) {
	if l.down {
		l.down = false
		fmt.Fprintln(l.env.Notices(), "sluice sessions: connected")
	}
	if f.Type == sessions.Snapshot {
		l.noteOutdated(f.Outdated)
	}
	if l.json {
		_, err = l.env.JSONOut().Write(append(termsafe.AppendJSON(nil, cmdline.AppendJSON(nil, f.Text)), '\n'))
		return err
	}
	out, err := l.changes(f, time.Now())
	if len(out) == 0 {
		return err
	}
	_, err = l.env.Stdout.Write(out)
	return err
}

// noteOutdated reports when the relay's rows become outdated, and when they cease to be.
func (l *sessionLines) noteOutdated(reason string) {
	if reason != l.outdated {
		l.outdated = reason
		fmt.Fprintln(l.env.Notices(), "sluice sessions:", cmp.Or(sessions.OutdatedText(reason), "the list is up to date again"))
	}
}

func (l *sessionLines) changes(f sessions.Frame, now time.Time) (out []byte, _ error) {
	changes, err := l.view.Apply(f, now)
	for _, c := range changes {
		if line := c.Line(); line != "" {
			out = fmt.Appendf(out, "%s %s\n", now.Format(time.TimeOnly), line)
		}
	}
	return out, err
}

// sessionScreen keeps a watch on a terminal. Painting has its own goroutine, so
// that a terminal that is slow or paused does not hold up the stream.
type sessionScreen struct {
	out io.Writer // immutable

	mu   sync.Mutex
	view sessions.View // guarded by mu
}

func (s *sessionScreen) Outage(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view.Outage(text)
}

func (s *sessionScreen) Frame(f sessions.Frame) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.view.Apply(f, time.Now())
	return err
}

// paint redraws the screen whenever the picture or the size changes, until ctx
// ends. The last line stays free for the cursor.
func (s *sessionScreen) paint(ctx context.Context) {
	var shown string
	var size [2]int
	for tick := time.Tick(redrawEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		look, height := cmdline.Look(s.out, false), cmp.Or(cmdline.Height(s.out), 24)
		look.Width = cmp.Or(look.Width, 80)
		s.mu.Lock()
		lines := s.view.Screen(look, height-1, time.Now())
		s.mu.Unlock()
		// A line is erased before it is written: afterwards, a full one would lose its end.
		picture := eraseLine + strings.Join(lines, "\n"+eraseLine) + "\n" + eraseBelow
		if lines == nil || (picture == shown && size == [2]int{look.Width, height}) {
			continue
		}
		start := cursorHome
		if shown == "" {
			start += eraseScreen
		}
		shown, size = picture, [2]int{look.Width, height}
		_, _ = io.WriteString(s.out, start+picture) // a terminal that is gone sends SIGHUP
	}
}
