package aepcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/aep/publish"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Exit codes of control.
const (
	exitRejected   = 3
	exitUnanswered = 4
)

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
	orderJSON        = "json"
)

const controlHelp = `Sends a command to the agent of a session, waits for its acknowledgement and
prints the decision: accepted or rejected.

   AEP_TOKEN=secret sluice control cancel --session s1 --run r1 --wait
   AEP_TOKEN=secret sluice control respond --session s1 --attention ID --option allow
   AEP_TOKEN=secret sluice control respond --session s1 --attention ID --values '{"1":"2"}'

Without --session, each command lists the sessions and open questions to choose
from. Without --attention, respond lists the session's open questions.

The relay routes commands only if it was started with a token, and only to an
agent that is connected over a WebSocket. The command is resent until it is
acknowledged; the agent runs it only once.

--wait also waits for the event that completes the command, and prints its type.
For a run, that is the run's end; for --scope session, it is session.ended.
Pause and resume take no --wait, because AEP defines no completion event for them.

Exit codes: 0 accepted, 1 failed or no agent connected, 3 rejected, 4 not
acknowledged within --timeout or not completed within --wait-timeout, 78 usage.`

func (a *app) controlCommand() *cli.Command {
	return &cli.Command{
		Name:        "control",
		Usage:       "send a command to the agent of a session",
		Description: controlHelp,
		Commands: []*cli.Command{
			a.controlSubcommand(publish.TypeCancel, "cancel", "cancel a run or the whole session", []cli.Flag{
				&cli.StringFlag{Name: orderRun, Usage: "the `ID` of the run to cancel"},
				&cli.StringFlag{Name: orderScope, Usage: "`SCOPE` to cancel: run (needs --run) or session", DefaultText: "run"},
				&cli.StringFlag{Name: orderReason, Usage: "the reason, as free `TEXT`"},
			}),
			a.controlSubcommand(publish.TypePause, "pause", "pause the session", nil),
			a.controlSubcommand(publish.TypeResume, "resume", "resume a paused session", nil),
			a.controlSubcommand(publish.TypeRespond, "respond", "answer an attention request", []cli.Flag{
				&cli.StringFlag{Name: orderAttention, Usage: "the `ID` of the attention.requested event"},
				&cli.StringFlag{Name: orderOption, Aliases: []string{"decision"}, Usage: "the `ID` of the chosen option"},
				&cli.StringFlag{Name: orderText, Usage: "the answer, as free `TEXT`"},
				&cli.StringFlag{Name: orderValues, Usage: "the answer to a form: a `JSON` object of field ids and values"},
				&cli.StringFlag{Name: orderData, Usage: "the whole payload as a `JSON` object, instead of the above"},
			}),
		},
		Action: cmdline.RequireSubcommand("cancel, pause, resume or respond"),
	}
}

// controlSubcommand builds a subcommand of control.
func (a *app) controlSubcommand(typ, name, usage string, flags []cli.Flag) *cli.Command {
	flags = append([]cli.Flag{&cli.StringFlag{Name: orderSession, Usage: "the `NAME` of the session"}}, flags...)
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
		&cli.StringFlag{Name: orderAgent, Usage: "`NAME` of the sender in the audit trail", Value: "sluice"},
		&cli.BoolFlag{Name: orderJSON, Usage: "print each message about the command as received, one line of JSON each"},
	)
	var description string
	if hasNoCompletion(typ) {
		description = "It takes no --wait: AEP defines no completion event for it."
	}
	return &cli.Command{
		Name:        name,
		Usage:       usage,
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
func (a *app) runControl(ctx context.Context, cmd *cli.Command, typ string) error {
	if err := cmdline.NoArguments(cmd); err != nil {
		return err
	}
	if cmd.String(orderSession) == "" {
		return a.offerSessions(ctx, cmd, "", "--"+orderSession+" is missing")
	}
	if typ == publish.TypeRespond && cmd.String(orderAttention) == "" {
		return a.offerSessions(ctx, cmd, cmd.String(orderSession), "--"+orderAttention+" is missing")
	}
	relay, err := a.Relay(cmd)
	if err != nil {
		return err
	}
	o, err := orderOf(cmd, typ)
	if err != nil {
		return cmdline.UsageError{Err: fmt.Errorf("%w: see %s --help", err, cmd.FullName())}
	}
	o.Notice = func(text string) { fmt.Fprintf(a.Stderr, "sluice control: %s\n", text) }
	if cmd.Bool(orderJSON) {
		o.Message = a.printCommand
	} else {
		o.Decided = a.printDecision
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	r, err := publish.Command(ctx, relay, o)
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("control: interrupted; to get the result, repeat the command with --%s %s", orderID, r.ID)
	case errors.Is(err, publish.ErrNoRoute):
		return fmt.Errorf(`control: %w; to check the session's name, run "sluice sessions"`, err)
	case err != nil:
		return fmt.Errorf("control: %w", err)
	}
	return a.reportOrder(cmd, o, r)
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
	case r.Decision == publish.Rejected && r.Reason == "invalid" && o.Type == publish.TypeRespond: // no detail
		return cli.Exit(`control: the question may be closed, or the answer does not fit it; `+
			`"sluice sessions" lists the open questions with their options and fields`, exitRejected)
	case r.Decision == publish.Rejected:
		return cli.Exit("", exitRejected)
	case r.Decision == publish.Unanswered:
		return cli.Exit(fmt.Sprintf("control: the agent did not acknowledge the command within %v; it may still run it; "+
			"to get the result, repeat the command with --%s %s", o.Window, orderID, r.ID), exitUnanswered)
	case o.Wait > 0 && r.End == nil:
		return cli.Exit(fmt.Sprintf("control: accepted, but not completed within %v", o.Wait), exitUnanswered)
	}
	return nil
}

// orderOf reads the flags of a command.
func orderOf(cmd *cli.Command, typ string) (publish.Order, error) {
	o := publish.Order{
		Type: typ, Session: cmd.String(orderSession), ID: cmd.String(orderID), Agent: cmd.String(orderAgent),
		Window: cmd.Duration(orderTimeout),
	}
	switch {
	case o.Agent == "":
		return o, fmt.Errorf("--%s is empty", orderAgent)
	case hasNoCompletion(typ) && cmd.Bool(orderWait):
		return o, fmt.Errorf("%s takes no --%s: AEP defines no completion event for it", typ, orderWait)
	case o.Window <= 0 || cmd.Duration(orderWaitTimeout) <= 0:
		return o, fmt.Errorf("--%s and --%s must be greater than 0", orderTimeout, orderWaitTimeout)
	}
	o.Source = sourceOf(o.Agent)
	if cmd.Bool(orderWait) {
		o.Wait = cmd.Duration(orderWaitTimeout)
	}
	switch typ {
	case publish.TypeCancel:
		return o, cancelOf(cmd, &o)
	case publish.TypeRespond:
		return o, respondOf(cmd, &o)
	}
	return o, nil
}

// sourceOf returns the sender's source. It is stable on one machine, because an
// agent identifies a command by source and ID.
func sourceOf(agent string) string {
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "localhost"
	}
	return "aep://" + url.PathEscape(host) + "/agent/" + url.PathEscape(agent)
}

// cancelOf reads what to cancel. Cancelling a whole session must be explicit.
func cancelOf(cmd *cli.Command, o *publish.Order) error {
	scope := cmd.String(orderScope)
	o.Run = cmd.String(orderRun)
	switch {
	case scope == "" && o.Run == "":
		return fmt.Errorf("say what to cancel: --%s ID, or --%s session", orderRun, orderScope)
	case scope == "":
		scope = "run"
	case scope != "run" && scope != "session":
		return fmt.Errorf("--%s must be run or session, not %q", orderScope, scope)
	}
	if (scope == "run") != (o.Run != "") {
		return fmt.Errorf("--%s is required with --%s run, and allowed only with that scope", orderRun, orderScope)
	}
	data := map[string]string{"scope": scope}
	if reason := cmd.String(orderReason); reason != "" {
		data["reason"], o.Capture = reason, "redacted" // the capture level of free text (AEP-0004)
	}
	return setData(o, data)
}

// respondOf reads an answer.
func respondOf(cmd *cli.Command, o *publish.Order) error {
	o.Subject = cmd.String(orderAttention)
	answer := map[string]any{}
	if option := cmd.String(orderOption); option != "" {
		answer["option"] = option
	}
	if text := cmd.String(orderText); text != "" {
		answer["text"], o.Capture = text, "redacted"
	}
	if values := cmd.String(orderValues); values != "" {
		raw, err := jsonObject(values)
		if err != nil {
			return fmt.Errorf("--%s %w", orderValues, err)
		}
		answer["values"], o.Capture = raw, "redacted" // it may hold text
	}
	data := cmd.String(orderData)
	switch {
	case data != "" && len(answer) > 0:
		return fmt.Errorf("--%s is the whole payload and cannot be combined with --%s, --%s or --%s",
			orderData, orderOption, orderText, orderValues)
	case data != "":
		raw, err := jsonObject(data)
		if err != nil {
			return fmt.Errorf("--%s %w", orderData, err)
		}
		o.Data, o.Capture = raw, "redacted"
		return nil
	case len(answer) == 0:
		return fmt.Errorf("say what to answer: --%s, --%s, --%s or --%s", orderOption, orderText, orderValues, orderData)
	}
	return setData(o, map[string]any{"answer": answer})
}

func setData(o *publish.Order, data any) error {
	raw, err := json.Marshal(data)
	o.Data = raw
	return err
}

var errNoObject = errors.New("is not a JSON object")

// jsonObject returns a JSON object on one line.
func jsonObject(text string) (json.RawMessage, error) {
	var b bytes.Buffer
	if err := json.Compact(&b, []byte(text)); err != nil || !strings.HasPrefix(b.String(), "{") {
		return nil, errNoObject
	}
	return b.Bytes(), nil
}
