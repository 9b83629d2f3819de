package fleetload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	relayclient "github.com/sluice-relay/sluice/internal/client"
)

// settleTime lets the last changes arrive: two ticks, and some slack.
const settleTime = 2500 * time.Millisecond

// witness is a viewer whose frames are kept, and decoded after the measurement.
type witness struct {
	token  string
	filter sessions.Filter
	frames bytes.Buffer
}

// checkRows compares the rows that each witness ends with to the relay's session
// list. It returns how many sessions that has, and how many snapshots replaced a
// witness's queue.
func checkRows(ctx context.Context, crowd *load.Crowd, addr string, witnesses []*witness) (listed, replaced int, err error) {
	if _, err := crowd.Play(ctx, load.Script{Rate: 1, Start: time.Now(), Linger: settleTime}); err != nil {
		return 0, 0, err
	}
	list, err := fetchSessions(ctx, addr, boardToken)
	if err != nil {
		return 0, 0, err
	}
	for _, w := range witnesses {
		visible := list
		if w.token != boardToken {
			visible, err = fetchSessions(ctx, addr, w.token)
			if err != nil {
				return 0, 0, err
			}
		}
		snapshots, err := w.check(visible.Select(w.filter, sessions.MaxLimit))
		if err != nil {
			return 0, 0, fmt.Errorf("a viewer's rows are wrong: %w", err)
		}
		replaced += snapshots - 1
	}
	return len(list.Sessions), replaced, nil
}

func fetchSessions(ctx context.Context, addr, token string) (sessions.List, error) {
	relay, err := relayclient.New(addr, token)
	if err != nil {
		return sessions.List{}, err
	}
	return sessions.Fetch(ctx, relay, sessions.Query{Limit: sessions.MaxLimit})
}

func (w *witness) check(want sessions.List) (snapshots int, err error) {
	defer func() {
		if recover() != nil { // Cut takes only whole frames
			err = errors.New("its stream ends inside a frame")
		}
	}()
	var view sessions.View
	for rest := slices.Clip(w.frames.Bytes()); len(rest) > 0; {
		var text []byte
		_, text, rest = wsframe.Cut(rest)
		f, ok, err := sessions.ParseFrame(text)
		if ok {
			_, err = view.Apply(f, time.Time{})
		}
		if err != nil {
			return 0, err
		}
		if f.Type == sessions.Snapshot {
			snapshots++
		}
	}
	got := map[string]string{}
	for _, row := range view.Rows() {
		got[row.Name] = gist(*row)
	}
	for _, s := range want.Sessions {
		if row, ok := got[s.Name]; row != gist(s) && (ok || !s.Ended()) { // ended rows leave first
			return 0, fmt.Errorf("%s is %q, not %q", s.Name, row, gist(s))
		}
		delete(got, s.Name)
	}
	if len(got) > 0 && !want.More {
		return 0, fmt.Errorf("%d of them are not in the session list", len(got))
	}
	return snapshots, nil
}

// gist returns the members of a row that the load changes.
func gist(s sessions.Session) string {
	return fmt.Sprintf("%s in %s, run %s, tool %s, %d questions, %+v", s.State, s.Project, s.Run, s.Tool, s.OpenQuestions, s.Usage)
}
