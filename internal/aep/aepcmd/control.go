package aepcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// Exit codes of control.
const (
	exitRejected   = 3
	exitUnanswered = 4
)

// reclaimHint names a cause of a missing claim that the relay cannot tell from an agent
// that has gone: identities are shared, so it never guesses whose connection it has (R2460).
const reclaimHint = "An agent that still runs may have reconnected without claiming its session, as AEP's SDKs do " +
	"after a restart of the relay. To claim it, the agent must send one of the session's events again."

// Flags of the commands of control.
const (
	orderTimeout     = "timeout"
	orderAgent       = "agent"
	orderSession     = "session"
	orderRun         = "run"
	orderScope       = "scope"
	orderReason      = "reason"
	orderAttention   = "attention"
	orderOption      = "option"
	orderText        = "text"
	orderValues      = "values"
	orderData        = "data"
	orderID          = "id"
	orderWait        = "wait"
	orderWaitTimeout = "wait-timeout"
	orderFilter      = "filter"
	orderYes         = "yes"
	orderJSON        = "json"
)

const controlHelp = `Sends a command to the agent of a session, waits for its acknowledgement and
prints the decision: accepted or rejected.

   sluice control cancel --session s1 --run r1 --wait
   sluice control cancel --filter '{"sluiceproject":"shop"}'
   sluice control say --session shop "Run the tests first."
   sluice control respond --session shop
   sluice control respond --session s1 --attention ID --option allow
   sluice control respond --session s1 --attention ID --values '{"1":"2"}'

These use the login that "sluice up" or "sluice login" has saved. Without one,
pass --url, and a token with the rights "control" and "observe" in --token-file
or AEP_TOKEN.

--session takes a session's ID or its project. A prefix is enough only for a
generated ID, such as a UUID, a ULID or OpenCode's. Without --session, each command
lists the sessions and open questions to choose from. Without --run, cancel stops
the open run, or the subagents that have outlived the last one.
Without --attention, respond shows the one open question, with its whole plan or
diff, and asks. If a form offers it, --option decline refuses to fill it in.
To allow a form, give --values for all its fields; no initial value stands in.
With --attention, respond fetches the text that the relay holds under that ID. On a
terminal, it shows that text and asks, unless you give --yes.

An answer carries a digest of the question's text, and the adapter rejects the
answer unless that is what it asked. A question whose text cannot be fetched can
only be denied; any other answer exits with 1. So can a question that has come with
more than one text; any other answer exits with 3. If a session has an owner, only
cancel and pause are open to everybody with the right "control".

--filter lists the open sessions that have a matching event, asks, sends one
command to each, and prints each result. '{}' selects them all.

The relay routes commands only if it was started with a token, and only to an
agent that is connected over a WebSocket. The command is resent until it is
acknowledged; the agent runs it only once. A refusal that passes by itself, as
after a change of network, is retried within --timeout. If one copy may have
arrived and a later one is refused, the command may have been applied: exit 4.

--wait also waits for the event that completes the command, and prints its type.
For a run, that is the run's end; for --scope session, it is session.ended.
For say, it tells whether the text was delivered or dropped.
Pause and resume take no --wait, because AEP defines no completion event for them.

Exit codes: 0 accepted, 1 failed or no agent connected, 3 rejected, 4 not
acknowledged within --timeout or not completed within --wait-timeout, 78 usage.
A dropped text is 3. With --filter, the code is 1, 4 or 3 if any session has it,
in that order; a session that is not connected or does not accept the command is
skipped, and counts as 3.`

func (a *app) controlCommand() *cli.Command {
	return &cli.Command{
		Name:        "control",
		Usage:       "send a command to the agent of a session",
		Metadata:    map[string]any{cmdline.MayBeEmpty: []string{orderText, orderReason, orderRun}},
		Description: controlHelp,
		Commands: []*cli.Command{
			a.controlSubcommand(publish.TypeCancel, "cancel", "cancel a run or the whole session", []cli.Flag{
				&cli.StringFlag{Name: orderRun, Usage: "the `ID` of the run to cancel", DefaultText: "the open one"},
				&cli.StringFlag{Name: orderScope, Usage: "`SCOPE` to cancel: run or session", DefaultText: "run"},
				&cli.StringFlag{Name: orderReason, Usage: "the reason, as free `TEXT`"},
			}),
			a.controlSubcommand(publish.TypePause, "pause", "pause the session", nil),
			a.controlSubcommand(publish.TypeResume, "resume", "resume a paused session", nil),
			a.controlSubcommand(publish.TypeSay, "say", "send text into a session", []cli.Flag{
				&cli.StringFlag{Name: orderText, Usage: "the `TEXT` for the agent, instead of the argument"},
			}),
			a.controlSubcommand(publish.TypeRespond, "respond", "answer an attention request", []cli.Flag{
				&cli.StringFlag{Name: orderAttention, Usage: "the `ID` of the attention.requested event", DefaultText: "the one open question"},
				&cli.StringFlag{Name: orderOption, Aliases: []string{"decision"}, Usage: "the `ID` of the chosen option"},
				&cli.StringFlag{Name: orderText, Usage: "the answer, as free `TEXT`"},
				&cli.StringFlag{Name: orderValues, Usage: "the answer to a form: a `JSON` object of field ids and values"},
				&cli.StringFlag{Name: orderData, Usage: "the whole payload as a `JSON` object, instead of the above"},
			}),
		},
		Action: cmdline.RequireSubcommand("cancel, pause, resume, say or respond"),
	}
}

// controlSubcommand builds a subcommand of control.
func (a *app) controlSubcommand(typ, name, usage string, flags []cli.Flag) *cli.Command {
	flags = append([]cli.Flag{&cli.StringFlag{Name: orderSession, Usage: "`NAME` of the session: its ID, its project, or a prefix of a generated ID"}}, flags...)
	if typ != publish.TypeRespond {
		flags = append(flags, &cli.StringFlag{Name: orderFilter, Usage: "send to each open session that has an event matching this `JSON` filter"})
	}
	flags = append(flags, &cli.BoolFlag{Name: orderYes, Usage: "do not ask before sending"})
	flags = append(
		append(flags, cmdline.RelayFlags()...),
		&cmdline.DurationFlag{Name: orderTimeout, Usage: "maximum `DURATION` to wait for the acknowledgement", Value: publish.DefaultWindow},
		&cli.BoolFlag{Name: orderWait, Usage: "also wait for the command to complete", Hidden: hasNoCompletion(typ)},
		&cmdline.DurationFlag{
			Name: orderWaitTimeout, Usage: "maximum `DURATION` of --wait", Value: 10 * time.Minute, Hidden: hasNoCompletion(typ),
		},
		&cli.StringFlag{
			Name: orderID, Usage: "`ID` of the command; reuse an earlier ID to get its result", DefaultText: "a new one",
		},
		&cli.StringFlag{Name: orderAgent, Usage: "`NAME` that the sender claims; readers show it as unverified", Value: "sluice"},
		&cli.BoolFlag{Name: orderJSON, Usage: "print each message about the command as received, one line of JSON each"},
	)
	var description, argument string
	if typ == publish.TypeSay {
		argument = "TEXT"
		description = "An adapter takes the text only if it was installed with --allow-say."
	}
	if hasNoCompletion(typ) {
		description = "It takes no --wait: AEP defines no completion event for it."
	}
	return &cli.Command{
		Name:        name,
		Usage:       usage,
		ArgsUsage:   argument,
		Description: description,
		Flags:       flags,
		Action: func(ctx context.Context, cmd *cli.Command) error {
			return a.runControl(ctx, cmd, typ)
		},
	}
}

// hasNoCompletion reports whether commands of this type have no registered completion
// event to wait for.
func hasNoCompletion(typ string) bool { return typ == publish.TypePause || typ == publish.TypeResume }

// runControl sends a command and reports its outcome.
//
// The user may leave out the run to cancel or the question to answer. Those come from the
// session list before anything is sent. Otherwise a command to one session is sent first,
// and the list is read only if nobody claims the name; see sendByName.
func (a *app) runControl(ctx context.Context, cmd *cli.Command, typ string) error {
	if err := cmdline.NoArguments(cmd); err != nil && typ != publish.TypeSay {
		return err
	}
	ctx = client.WithTurns(ctx)
	if cmd.String(orderSession) == "" && !cmd.IsSet(orderFilter) {
		const problem = "--" + orderSession + " is missing"
		if typ == publish.TypeRespond {
			return a.offerQuestions(ctx, cmd, problem)
		}
		return a.offerSessions(ctx, cmd, "", problem)
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	o, err := orderOf(cmd, typ)
	switch {
	case err != nil:
		return orderUsage(cmd, err)
	case cmd.IsSet(orderFilter):
		return a.controlEach(ctx, cmd, relay, o)
	case typ == publish.TypeRespond, cancelsOpenRun(cmd, o): // these read before they send
		ctx = withSpare(ctx, relay, &o)
		defer o.Spare.Close()
	}
	send := publish.Command
	switch {
	case cancelsOpenRun(cmd, o):
		o, err = a.withOpenRun(ctx, cmd, o)
	case typ == publish.TypeRespond && o.Subject == "":
		var shown sessions.Reading
		o, shown, err = a.withOpenQuestion(ctx, cmd, o)
		send = func(ctx context.Context, relay *client.Relay, o publish.Order) (publish.Result, error) {
			return sendAnswer(ctx, relay, o, shown)
		}
	default:
		send = func(ctx context.Context, relay *client.Relay, o publish.Order) (publish.Result, error) {
			return a.sendByName(ctx, cmd, relay, o)
		}
	}
	if err != nil {
		return err
	}
	o.Notice = func(text string) { fmt.Fprintf(a.Stderr, "sluice control: %s\n", text) }
	if cmd.Bool(orderJSON) {
		o.Message = a.printCommand
	} else {
		o.Decided = a.printDecision
	}
	ctx, stop := cmdline.CatchSignal(ctx)
	defer stop()
	r, err := send(ctx, relay, o)
	if errors.Is(err, publish.ErrUnclaimed) {
		a.printReclaimHint()
	}
	switch {
	case errors.Is(err, context.Canceled):
		// The command may have reached the agent. Under the same id the agent repeats its
		// decision, while under a new one it would act again.
		return fmt.Errorf("control: interrupted; to get the result, repeat the command with --%s %s", orderID, r.ID)
	case errors.Is(err, sessions.ErrConflict):
		return cli.Exit(questionConflicts, exitRejected)
	case errors.Is(err, sessions.ErrNoText):
		return fmt.Errorf("control: %w, %s", err, textMissing)
	case errors.Is(err, errNotSent):
		return err
	case errors.Is(err, publish.ErrNoRoute) && cmd.IsSet(orderID):
		// The agent may have applied an earlier copy and then left, so the lack of a route
		// does not show that nothing has happened.
		return fmt.Errorf("control: %w; if you have sent this --%s before, that copy may have been applied", err, orderID)
	case errors.Is(err, publish.ErrNoRoute):
		return fmt.Errorf(`control: %w; to check the session's name, run "sluice sessions"`, err)
	case err != nil:
		return fmt.Errorf("control: %w", err)
	}
	return a.reportOrder(cmd, o, r)
}

// withSpare opens o.Spare, so that it is ready when the command's target has been looked up (R4251).
// The caller must close it. A lookup under the returned context does so if it needs the room.
func withSpare(ctx context.Context, relay *client.Relay, o *publish.Order) context.Context {
	o.Spare = publish.OpenSpare(ctx, relay, o.Agent)
	return client.WithRelease(ctx, o.Spare.Close)
}

func (a *app) printReclaimHint() { fmt.Fprintf(a.Stderr, "sluice control: %s\n", reclaimHint) }

// orderUsage returns a usage error that points to the command's help.
func orderUsage(cmd *cli.Command, err error) error {
	return cmdline.UsageError{Err: fmt.Errorf("%w: see %s --help", err, cmd.FullName())}
}

// printDecision prints the agent's decision at once, because the wait for
// completion may be interrupted.
func (a *app) printDecision(r publish.Result) {
	line := r.Decision.String()
	if r.Reason != "" {
		line += ": " + r.Reason
	}
	fmt.Fprintln(a.Stdout, line)
}

// reportOrder prints the rest of the result and returns the exit code.
func (a *app) reportOrder(cmd *cli.Command, o publish.Order, r publish.Result) error {
	if !cmd.Bool(orderJSON) {
		if r.Decision == publish.Unanswered {
			a.printDecision(r)
		}
		if r.EndType != "" {
			fmt.Fprintln(a.Stdout, r.EndType)
		}
	}
	switch {
	case r.NotAsked:
		return cli.Exit(`control: your answer was not applied, because the question is for other people; `+
			`"sluice control cancel" can still stop the session`, exitRejected)
	case r.Withheld:
		return cli.Exit("control: your answer was not applied, because "+approval.ErrTextWithheld.Error(), exitRejected)
	case r.Differs:
		return cli.Exit(questionDiffers, exitRejected)
	case r.Decision == publish.Rejected && r.Reason == "invalid" && o.Type == publish.TypeRespond: // no detail
		return cli.Exit(`control: the question may be closed, or the answer does not fit it; `+
			`"sluice sessions" lists the open questions with their options and fields`, exitRejected)
	case r.Decision == publish.Rejected && strings.HasPrefix(r.Reason, aep.CodeUnsupported) && o.Type == publish.TypeSay:
		return cli.Exit(`control: Claude Code and Codex take a text only after "sluice adapter install TOOL --allow-say"`, exitRejected)
	case r.Decision == publish.Rejected && r.Reason == "refused" && o.Type == publish.TypeCancel:
		return cli.Exit(`control: the agent did not say why; the session may be idle: see "sluice sessions"`, exitRejected)
	case r.Decision == publish.Rejected && r.Reason == "refused": // the capture level has removed the detail
		return cli.Exit("control: the agent did not say why; sluice's adapter writes the reason to adapter.log on the agent's machine", exitRejected)
	case r.Decision == publish.Rejected:
		return cli.Exit("", exitRejected)
	case r.Refusal != nil:
		return cli.Exit(fmt.Sprintf("control: the command may have been applied: one copy may have reached the agent, and a later one was refused (%v); "+
			"to get the result, repeat the command with --%s %s", r.Refusal, orderID, r.ID), exitUnanswered)
	case r.Decision == publish.Unanswered:
		return cli.Exit(fmt.Sprintf("control: the agent did not acknowledge the command within %v; it may have been applied, or may still run; "+
			"to get the result, repeat the command with --%s %s", o.Window, orderID, r.ID), exitUnanswered)
	case o.Wait > 0 && r.End == nil:
		return cli.Exit(fmt.Sprintf("control: accepted, but not completed within %v", o.Wait), exitUnanswered)
	case r.EndType == aep.TypeInstructionDropped:
		return cli.Exit(client.Join("control: the text was dropped", dropReason(r)), exitRejected)
	}
	return nil
}

// dropReason returns why an agent dropped a text, safe for a terminal.
func dropReason(r publish.Result) string {
	e, _ := render.Parse(r.End)
	return client.Clean(e.Data.Text("reason"))
}
