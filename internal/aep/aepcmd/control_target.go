package aepcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// reconnectGrace is how long a listed session that has not ended gets to be claimed.
const reconnectGrace = 4 * time.Second

var (
	errNotSent          = errors.New("control: cancelled; nothing was sent")
	errInterruptedEarly = errors.New("interrupted; nothing was sent")
)

// sendByName sends a command whose session may be given by a short name. It first
// takes the name for an ID: an agent may claim a session that no list shows, and
// the token may have no right to list.
func (a *app) sendByName(ctx context.Context, cmd *cli.Command, relay *client.Relay, o publish.Order) (publish.Result, error) {
	first, refusal := o, []byte(nil)
	if o.Message != nil {
		first.Message = func(text []byte) {
			if e, _ := render.Parse(text); e.Type == "error" {
				refusal = text // printed only if it stands
			} else {
				o.Message(text)
			}
		}
	}
	send := a.senderByName(cmd, relay)
	r, err := send(ctx, first)
	hasNoText := errors.Is(err, sessions.ErrNoText) // nothing is stored under a short name
	if errors.Is(err, publish.ErrUnclaimed) || hasNoText {
		ctx := withSpare(ctx, relay, &o) // for the second attempt
		defer o.Spare.Close()
		switch s, findErr := a.findTargetOf(ctx, cmd, o); {
		case hasNoText && findErr != nil: // it says more, such as that the token is refused
			return r, fmt.Errorf("found no text of the question, so nothing was sent: %w", findErr)
		case errors.Is(findErr, errNoSession), findErr == nil && s.Name == o.Session && (s.Ended() || hasNoText):
		case findErr != nil:
			return r, findErr
		default:
			o.ID = cmp.Or(r.ID, o.ID)
			return send(ctx, addressed(o, s))
		}
	}
	if refusal != nil {
		o.Message(refusal)
	}
	return r, err
}

// senderByName returns what makes an attempt of sendByName. It reads the question of an answer
// once for each session, so that the user is not asked again after a reconnect.
func (a *app) senderByName(cmd *cli.Command, relay *client.Relay) func(context.Context, publish.Order) (publish.Result, error) {
	var reading sessions.Reading
	var readIn string
	return func(ctx context.Context, o publish.Order) (_ publish.Result, err error) {
		if o.Type != publish.TypeRespond {
			return publish.Command(ctx, relay, o)
		}
		if readIn != o.Session {
			if reading, err = a.readByID(ctx, cmd, relay, o); err != nil {
				return publish.Result{}, err
			}
			readIn = o.Session
		}
		return sendAnswer(ctx, relay, o, reading)
	}
}

// addressed returns o as a command to a listed session.
func addressed(o publish.Order, s sessions.Session) publish.Order {
	o.Session = s.Name
	if !s.Ended() && !aep.OnlyReports(s.Name) {
		o.Reconnect = reconnectGrace
	}
	return o
}

// cancelsOpenRun reports whether a command leaves the choice of the run to the list.
func cancelsOpenRun(cmd *cli.Command, o publish.Order) bool {
	return o.Type == publish.TypeCancel && o.Run == "" && cmd.String(orderScope) != "session"
}

// runToCancel returns the session's open run. Subagents can outlive a run, and no
// list shows them. So if the session has started any, it returns the latest run,
// and the agent decides whether something is left to stop. Otherwise it returns "".
func (a *app) runToCancel(ctx context.Context, cmd *cli.Command, s sessions.Session) (string, error) {
	if s.Run != "" || !s.Connected || s.Ended() {
		return s.Run, nil
	}
	if s.OnlyClaimed {
		return "", fmt.Errorf("the relay holds no events of session %q, so its run is not known", s.Name)
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return "", err
	}
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	if _, found, err := sessions.FetchLastEvent(ctx, relay, s, `{"type":"delegation.subagent.started"}`); !found {
		return "", err
	}
	return sessions.FetchLastRun(ctx, relay, s)
}

// withOpenRun addresses a cancel to the run that runToCancel chooses.
func (a *app) withOpenRun(ctx context.Context, cmd *cli.Command, o publish.Order) (publish.Order, error) {
	s, err := a.findTarget(ctx, cmd, o.Session)
	if errors.Is(err, errNoSession) {
		a.printReclaimHint()
	}
	if err == nil {
		o.Run, err = a.runToCancel(ctx, cmd, s)
	}
	if err == nil && o.Run == "" {
		err = fmt.Errorf("session %q has no open run", s.Name)
	}
	if err != nil {
		return o, orderUsage(cmd, fmt.Errorf("%w; say what to cancel: --%s ID, or --%s session", err, orderRun, orderScope))
	}
	return addressed(o, s), nil
}

// withOpenQuestion shows the one open question of a session, and addresses the answer
// to it. It asks for the answer, or whether to send the one that the flags give.
//
// It returns what it has shown, and the answer is bound to that. Reading the question again
// at the time of sending could approve a text that the user has never seen.
func (a *app) withOpenQuestion(ctx context.Context, cmd *cli.Command, o publish.Order) (_ publish.Order, shown sessions.Reading, err error) {
	// Only the session's row says whether this is needed, and by then it would take a new connection.
	owners := client.Start(ctx, func(ctx context.Context) (sessions.AnswersFor, error) { return a.fetchAnswersFor(ctx, cmd) })
	defer owners.Stop()
	s, err := a.findTargetOf(ctx, cmd, o)
	switch {
	case errors.Is(err, errNoSession), err == nil && s.OpenQuestions == 0:
		return o, shown, a.offerSessions(ctx, cmd, cmp.Or(s.Name, o.Session), "--"+orderAttention+" is missing")
	case err != nil:
		return o, shown, err
	}
	if s.Owner == "" {
		owners.Stop()
	}
	mine, _ := owners.Wait() // the relay decides in any case
	// The relay would refuse the answer. Say so before the user reads and types.
	if !mine.Covers(s) {
		return o, shown, fmt.Errorf("control: session %q belongs to %q, and your token may not answer for them "+
			"(answers_for in its grant); you can still cancel or pause it", s.Name, s.Owner)
	}
	question, shown, err := a.showOpenQuestion(ctx, cmd, s)
	if err != nil {
		return o, shown, err
	}
	o = addressed(o, s)
	o.Subject = question.ID
	// This only tries the binding. A question with two texts can only be denied, so any
	// other answer is refused here, before the user is asked to confirm it.
	_, _, refusal := shown.Bind(o.Data)
	switch {
	case errors.Is(refusal, sessions.ErrConflict):
		err = cli.Exit(questionConflicts, exitRejected)
	case cmd.Bool(orderYes):
	case !cmdline.CanAsk(cmd):
		err = needsAttention(cmd, "standard input is not a terminal to ask on; to answer this question, give the answer and --"+orderYes)
	case o.Data == nil:
		err = a.askForAnswer(cmd, question, shown.Conflict, &o)
	case !a.Confirm(cmd, confirmation(o)):
		err = errNotSent
	}
	return o, shown, err
}

// showOpenQuestion shows a session's questions, and returns the one that a command can answer.
func (a *app) showOpenQuestion(ctx context.Context, cmd *cli.Command, listed sessions.Session) (q render.Event, shown sessions.Reading, err error) {
	s := a.withOmitted(ctx, cmd, listed)
	open := slices.DeleteFunc(s.Open(), render.Event.InTerminal)
	switch {
	case len(open) > 1 || s.OpenQuestions > len(s.Questions):
		err = needsAttention(cmd, "several questions are open")
	case len(open) == 0 && len(s.Open()) > 0:
		err = needsAttention(cmd, "only the agent's window takes an answer now: "+s.Open()[0].WhereToAnswer())
	case len(open) == 0:
		err = needsAttention(cmd, cannotBeShown)
	}
	if err != nil {
		a.showSessions(s)
		return q, shown, err
	}
	q = open[0]
	shown = a.readListed(ctx, cmd, s, q.ID)
	asked := listed.AsAsked(q.ID) // only the row is sure to have the first attributes
	asked.Questions = s.Questions
	if shown.Conflict {
		asked.Conflicts = append(asked.Conflicts, q.ID)
	} else if q.Data == nil {
		err = needsAttention(cmd, cannotBeShown)
	}
	a.showSessions(asked)
	return q, shown, err
}

const cannotBeShown = "the question cannot be shown"

func needsAttention(cmd *cli.Command, why string) error {
	return orderUsage(cmd, fmt.Errorf("--%s is missing, and %s", orderAttention, why))
}

// withOmitted adds the questions that are too large for the list (R2132), or warns.
func (a *app) withOmitted(ctx context.Context, cmd *cli.Command, s sessions.Session) sessions.Session {
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	relay, err := a.Relay(cmd)
	if err == nil {
		s, err = sessions.FetchOmitted(ctx, relay, s)
	}
	if err != nil {
		fmt.Fprintf(a.Stderr, "%s: cannot fetch the question's text: %v\n", cmd.FullName(), err)
	}
	return s
}

// answersFor returns whose questions the token may answer. It asks the relay only if
// one of the sessions has an owner and a question.
func (a *app) answersFor(ctx context.Context, cmd *cli.Command, list ...sessions.Session) sessions.AnswersFor {
	if !slices.ContainsFunc(list, func(s sessions.Session) bool { return s.Owner != "" && s.OpenQuestions > 0 }) {
		return nil
	}
	mine, _ := a.fetchAnswersFor(ctx, cmd) // the relay decides in any case
	return mine
}

func (a *app) fetchAnswersFor(ctx context.Context, cmd *cli.Command) (sessions.AnswersFor, error) {
	relay, err := a.Relay(cmd)
	if err != nil {
		return nil, err
	}
	ctx, cancel := withResponseTimeout(ctx, sessionsTimeout)
	defer cancel()
	return sessions.FetchAnswersFor(ctx, relay)
}

// offerQuestions is offerSessions without the sessions that wait for somebody else
// (R1746).
func (a *app) offerQuestions(ctx context.Context, cmd *cli.Command, problem string) error {
	list, err := a.fetchCurrent(ctx, cmd, sessions.NoLimit, offerTimeout)
	mine := a.answersFor(ctx, cmd, list.Sessions...)
	if err != nil || mine == nil || list.Outdated != "" {
		return a.offerSessions(ctx, cmd, "", problem)
	}
	offered := slices.DeleteFunc(list.Sessions, func(s sessions.Session) bool { return !mine.Covers(s) })
	if len(offered) > 0 {
		a.showSessions(offered[:min(len(offered), offeredSessions)]...)
	}
	if len(offered) < len(list.Sessions) || len(offered) > offeredSessions {
		fmt.Fprintln(a.Stderr, `Only sessions that your token may answer are offered. To see all, run "sluice sessions".`)
	}
	return orderUsage(cmd, errors.New(problem))
}

// askForAnswer lets the user choose an option, or type the text if there are none.
func (a *app) askForAnswer(cmd *cli.Command, q render.Event, conflict bool, o *publish.Order) error {
	options, prompt := q.Options(), "Your answer"
	if conflict {
		options = []string{sessions.DenyOption(q)}
	} else if len(q.Data.List("fields")) > 0 {
		options = slices.DeleteFunc(options, func(id string) bool { return id == "allow" }) // it needs values
		if len(options) == 0 {
			return orderUsage(cmd, fmt.Errorf("the question is a form: answer it with --%s", orderValues))
		}
		prompt = "To fill in the form, press Enter and repeat the command with --" + orderValues + ". Or choose"
	}
	if options != nil {
		prompt += " [" + render.Escape(strings.Join(options, "|")) + "]"
	}
	switch typed := a.Ask(cmd, prompt+":"); {
	case typed == "":
		return errNotSent
	case options == nil:
		o.Capture = "redacted"
		return setData(o, map[string]any{"answer": map[string]string{"text": typed}})
	case !slices.Contains(options, typed):
		return fmt.Errorf("control: %q is not one of the options; nothing was sent", typed)
	default:
		return setData(o, map[string]any{"answer": map[string]string{"option": typed}})
	}
}
