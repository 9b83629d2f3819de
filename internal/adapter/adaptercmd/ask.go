package adaptercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/ask"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/input"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// Exit codes of ask.
const (
	exitDenied     = 3
	exitUnanswered = 4
)

const (
	maxAskOptions     = 16
	maxAskPeople      = 32
	maxAskNameBytes   = 256 // that of a grant
	maxAskLabelBytes  = 200
	maxAskStdinBytes  = 1 << 20
	defaultAskTimeout = time.Hour
)

// The flag of both ask and the adapter (R4810).
const (
	flagDigestOptional  = "digest-optional"
	digestOptionalUsage = "accept answers without a digest, as other AEP programs send them; they may be for a forged text"
)

// The flag of both ask and the adapter that keeps personal data (R2257).
const (
	flagKeepPII  = "keep-pii"
	keepPIIUsage = "do not redact email addresses and phone numbers"
)

var optionID = regexp.MustCompile(`^[\w.-]{1,64}$`)

// wideText matches UTF-16 or UTF-32 that the start of an input does not give away, such as
// what ">>" appends in Windows PowerShell 5.
var wideText = regexp.MustCompile(`(?:[ -~]\x00{1,3}){8}`)

const askHelp = `Puts a question on the board, waits, and prints the answer with who gave it:

   sluice ask "Deploy build 42 to production?" && ./deploy
   sluice ask --label nightly --command "terraform apply plan.out" "Apply the plan?"
   sluice ask --json --option eu=Europe --option us=America --option deny=Nowhere "Where?"

By default it offers Allow and Deny. Text other than "allow" denies, even "yes".

Warning: with --option or --text, every answer except the option "deny" exits with
0, even the text "no". Read the answer instead of using &&. With --text, the
text "deny" counts as that option.

Whoever may send commands to the session may answer, unless --for names the people.
Give the names that "sluice people" lists. Nobody answers in their place: not a
deputy, not an adapter's token and not a plain token. Others can still use Stop.

Give - as the question or the command to read it from standard input, as UTF-8. Put --
before a question that comes from elsewhere, or it may be taken for a flag such as --help.

The token needs only the right "publish". With a saved login, ask uses the adapter's
token. It rereads --token-file whenever it reconnects, so replace that file before
its token expires. It waits 30 s for a relay that is down, and once the question is
published, until --timeout. SIGINT, SIGTERM and SIGHUP withdraw the question. So
does the end of the calling program, if the output is a pipe that nobody reads.
` + cmdline.InterruptedHelp + `

Secrets are redacted as the adapter does it, with the adapter's saved --secret-env,
--keep-pii, --project-name and --person. Give --keep-pii if the person must see an
email address or a phone number. The board shows up to 8 KiB of a command, and 1 KiB
of the question beside it.

With --key, the relay keeps the question, and a signal ends only the wait. The same
command, on any host, finds the question or its answer. Only one call gets an Allow.
A key names one action, such as a refund, and not an order that may have several.
It is bound to the project and the whole text, so in another folder give the same
--project-name. A call with another --for hands the question over to those people.
The key and the names of --for are published without redaction.

   sluice ask --key "deploy-$BUILD" "Deploy build $BUILD?" && ./deploy
   sluice ask --key "deploy-$BUILD" --withdraw

--json prints "outcome" (allowed, denied, answered, stopped or timeout; with --key
also pending, taken, differs or void), "option", "text" and "by". If the relay does
not name the sender, "by_unverified" replaces "by".

Exit status: 0 allowed or answered, 1 failure or interrupted, 3 denied or stopped,
4 no answer in time, 5 another call has taken the answer, 75 still open with
--no-wait, 78 usage error. --withdraw exits with 0, or with 5 if it comes too late.`

func (a *app) askCommand() *cli.Command {
	return &cli.Command{
		Name:                      "ask",
		Usage:                     "ask a person, and wait for the answer",
		ArgsUsage:                 "QUESTION",
		Description:               askHelp,
		Metadata:                  map[string]any{cmdline.SuccessApproves: true, cmdline.MayBeEmpty: []string{"label", "project-name", "person"}},
		DisableSliceFlagSeparator: true, // a label may have commas
		Flags: append(
			cmdline.RelayFlags(),
			&cli.StringFlag{Name: "command", Usage: "show the `TEXT` to approve apart from the question", DefaultText: "none"},
			&cli.StringSliceFlag{Name: "option", Usage: "offer `ID[=LABEL]` instead of Allow and Deny; may be repeated"},
			&cli.BoolFlag{Name: "text", Usage: "take free text as the answer"},
			&cli.StringFlag{Name: "label", Usage: "name the session `TEXT`, and show that before the question", DefaultText: "the git branch"},
			&cli.StringSliceFlag{Name: "for", Usage: "take an answer only from `NAME,...`; may be repeated"},
			&cli.BoolFlag{Name: "addressed", Usage: "publish the names of --for, so that the board offers the answers only to them"},
			&cli.BoolFlag{Name: flagDigestOptional, Usage: digestOptionalUsage},
			&cmdline.DurationFlag{Name: "timeout", Usage: "wait this `DURATION` for an answer", Value: defaultAskTimeout, DefaultText: "1h, or 14 days with --key"},
			&cli.StringFlag{Name: flagKey, Usage: "let the relay keep the question under `KEY`, so that it outlives this call", DefaultText: "none"},
			&cli.BoolFlag{Name: flagNoWait, Usage: "with --key: exit with 75 while the question is open"},
			&cli.BoolFlag{Name: flagRepeatable, Usage: "with --key: let later calls with this flag get the same answer"},
			&cli.BoolFlag{Name: flagWithdraw, Usage: "end the question of --key instead of asking"},
			&cli.BoolFlag{Name: "json", Usage: "print the answer as a JSON object"},
			&cli.StringFlag{Name: "project-name", Usage: "the project's `NAME`, or none", DefaultText: "the repository's folder"},
			&cli.StringFlag{Name: "person", Usage: "the `NAME` of the person who asks, or none", DefaultText: "the login name"},
			&cli.StringSliceFlag{Name: "secret-env", Usage: "also redact the value of the environment variable `NAME`"},
			&cli.BoolFlag{Name: flagKeepPII, Usage: keepPIIUsage},
		),
		Action: a.runAsk,
	}
}

func (a *app) runAsk(ctx context.Context, cmd *cli.Command) error {
	var q hooks.Query
	err := checkKeptFlags(cmd)
	if err == nil && !cmd.Bool(flagWithdraw) {
		q, err = a.askQuery(cmd)
	}
	if err != nil {
		return cmdline.UsageError{Err: fmt.Errorf("ask: %w", err)}
	}
	cfg, err := a.askConfig(cmd)
	if err != nil {
		return err
	}
	ctx, stop := a.UntilSignal(ctx)
	defer stop()
	ctx, release := a.UntilAbandoned(ctx)
	defer release()
	switch {
	case cmd.Bool(flagWithdraw):
		return a.withdrawKept(ctx, cmd, cfg)
	case cmd.IsSet(flagKey):
		return a.askKept(ctx, cmd, q, cfg)
	}
	verdict, err := ask.Run(ctx, q, cfg)
	switch {
	case errors.Is(err, ask.ErrTimeout):
		return a.withoutAnswer(cmd, "timeout", err.Error(), exitUnanswered)
	case err != nil:
		return cmdline.WithTokenHint(cmd, "ask", err)
	}
	return a.printVerdict(cmd, q, verdict)
}

// withoutAnswer ends a call that has no answer to print.
func (a *app) withoutAnswer(cmd *cli.Command, outcome, why string, code int) error {
	if cmd.Bool("json") {
		_ = json.NewEncoder(a.JSONOut()).Encode(askAnswer{Outcome: outcome}) // the exit code says the same
	}
	return cli.Exit("ask: "+why, code)
}

// printVerdict prints what a person has decided, and returns the exit code for it.
func (a *app) printVerdict(cmd *cli.Command, q hooks.Query, verdict hooks.Verdict) (err error) {
	answer := answerOf(q, verdict)
	if cmd.Bool("json") {
		err = json.NewEncoder(a.JSONOut()).Encode(answer)
	} else {
		_, err = fmt.Fprintln(a.Stdout, answer)
	}
	if verdict.Stopped || verdict.Option == hooks.OptionDeny {
		return cli.Exit("", exitDenied)
	}
	return err
}

// askQuery returns the question of a command line.
func (a *app) askQuery(cmd *cli.Command) (q hooks.Query, err error) {
	q = hooks.Query{FreeText: cmd.Bool("text"), Label: cmd.String("label"), Addressed: cmd.Bool("addressed"), Timeout: cmd.Duration("timeout")}
	q.DigestOptional = cmd.Bool(flagDigestOptional)
	question, command := cmd.Args().First(), cmd.String("command")
	inputs := []string{question, command, cmd.String(cmdline.FlagTokenFile)}
	switch first := slices.Index(inputs, "-"); {
	case cmd.NArg() != 1:
		return q, errors.New(`give one question, in quotes: sluice ask "Deploy?"`)
	case q.FreeText && cmd.IsSet("option"):
		return q, errors.New("give --option or --text, not both: the board shows buttons or a text box")
	case q.Addressed && !cmd.IsSet("for"):
		return q, errors.New("--addressed needs --for")
	case q.Timeout <= 0:
		return q, errors.New("--timeout must be more than 0")
	case len(q.Label) > maxAskLabelBytes:
		return q, fmt.Errorf("--label is longer than %d bytes (fixed limit)", maxAskLabelBytes)
	case slices.Contains(inputs[first+1:], "-"):
		return q, errors.New("standard input can hold only one of the question, the command and the token")
	case question == "-":
		question, err = a.readAskInput(cmd)
	case command == "-":
		command, err = a.readAskInput(cmd)
	}
	switch {
	case err != nil:
		return q, err
	case strings.TrimSpace(question) == "":
		return q, errors.New("the question is empty")
	case cmd.IsSet("command") && strings.TrimSpace(command) == "":
		return q, errors.New("--command is empty")
	case command != "":
		question += " — "
	}
	q.Prompt = aep.Prompt{Before: strings.ToValidUTF8(question, "\uFFFD"), Command: strings.ToValidUTF8(command, "\uFFFD")}
	q.Dir, _ = os.Getwd() // without it, the session has no project
	q.For, err = parsePeople(cmd.StringSlice("for"))
	if err != nil {
		return q, err
	}
	q.Options, err = parseOptions(cmd.StringSlice("option"))
	return q, err
}

// readAskInput refuses other encodings, in which no rule would find a secret. It does not
// convert them, because a shell would run the bytes and not the text that was shown.
func (a *app) readAskInput(cmd *cli.Command) (string, error) {
	text, err := io.ReadAll(io.LimitReader(input.Unpack(a.AnnouncedStdin(cmd)), maxAskStdinBytes+1))
	if len(text) > maxAskStdinBytes {
		return "", fmt.Errorf("standard input has more than %d bytes (fixed limit)", maxAskStdinBytes)
	}
	if wideText.Match(text) {
		return "", errors.New("standard input has text in UTF-16 or UTF-32; save all of it as UTF-8")
	}
	return strings.TrimRight(string(text), "\r\n"), err
}

// parsePeople refuses an empty name, so that an unset variable opens no question to all.
func parsePeople(flags []string) (people []string, err error) {
	for _, flag := range flags {
		for name := range strings.SplitSeq(flag, ",") {
			name = strings.TrimSpace(name)
			switch {
			case name == "":
				return nil, errors.New("--for: a name is empty")
			case len(name) > maxAskNameBytes:
				return nil, fmt.Errorf("--for: a name is longer than %d bytes (fixed limit)", maxAskNameBytes)
			case strings.Contains(name, "*"):
				return nil, fmt.Errorf("--for: %q is a pattern; give each name in full", name)
			case len(people) == maxAskPeople:
				return nil, fmt.Errorf("--for: at most %d people can be named (fixed limit)", maxAskPeople)
			}
			people = append(people, name)
		}
	}
	return people, nil
}

func parseOptions(flags []string) (options []hooks.Option, err error) {
	if len(flags) > maxAskOptions {
		return nil, fmt.Errorf("--option: at most %d can be offered (fixed limit)", maxAskOptions)
	}
	for _, flag := range flags {
		id, label, _ := strings.Cut(flag, "=")
		switch {
		case !optionID.MatchString(id):
			return nil, fmt.Errorf("--option: %.80q is not an ID of 1 to 64 letters, digits, '.', '_' or '-'; use ID=LABEL", id)
		case id != hooks.OptionDeny && strings.EqualFold(id, hooks.OptionDeny):
			return nil, fmt.Errorf("--option: %q would exit with 0; use %s=%s", id, hooks.OptionDeny, id)
		case len(label) > maxAskLabelBytes:
			return nil, fmt.Errorf("--option: the label of %q is longer than %d bytes (fixed limit)", id, maxAskLabelBytes)
		case slices.ContainsFunc(options, func(o hooks.Option) bool { return strings.EqualFold(o.ID, id) }):
			return nil, fmt.Errorf("--option: %q is given twice", id)
		}
		options = append(options, hooks.Option{ID: id, Label: cmp.Or(label, id)})
	}
	return options, nil
}

// askConfig takes the relay as other commands do, and names and secrets from the
// adapter's settings, if there are any. Any error is a UsageError.
func (a *app) askConfig(cmd *cli.Command) (cfg ask.Config, err error) {
	relay, err := a.Relay(cmd)
	if err != nil {
		return cfg, err
	}
	s := adapter.DefaultSettings()
	if dir, homeless := a.adapterDir(cmd); homeless == nil {
		s, err = adapter.LoadSettings(dir)
	}
	s.ProjectNames = cmp.Or(cmd.String("project-name"), s.ProjectNames, adapter.AutoName)
	s.Person = cmp.Or(cmd.String("person"), s.Person, adapter.AutoName)
	if s.Person == adapter.AutoName {
		s.Person = a.loginName()
	}
	if cmd.IsSet(flagKeepPII) {
		s.KeepPII = cmd.Bool(flagKeepPII)
	}
	if err = cmp.Or(err, s.Validate()); err != nil {
		return cfg, cmdline.UsageError{Err: err}
	}
	variables := adapter.Instance{SecretVariables: strings.Join(append(cmd.StringSlice("secret-env"), s.SecretVariables), ",")}
	secrets := append(variables.Secrets(a.Variable), relay.Token, relay.ForPublishing().Token, s.Token, s.HookKey)
	isInKey := func(secret string) bool {
		secret = strings.TrimSpace(secret)
		return secret != "" && strings.Contains(cmd.String(flagKey), secret)
	}
	if slices.ContainsFunc(secrets, isInKey) {
		return cfg, cmdline.UsageError{Err: errors.New("ask: --key contains a token or the value of a --secret-env, and a key is published as it is")}
	}
	home, _ := os.UserHomeDir()
	return ask.Config{
		Relay: relay.ForPublishing(), Names: s,
		Redactor: redact.New(redact.Options{Home: home, Secrets: secrets, KeepPII: s.KeepPII}),
		Notice:   func(text string) { fmt.Fprintf(a.Notices(), "sluice ask: %s\n", client.Clean(text)) },
	}, nil
}

// askAnswer is what ask prints.
type askAnswer struct {
	Outcome      string `json:"outcome"`
	Option       string `json:"option,omitempty"`
	Text         string `json:"text,omitempty"`
	By           string `json:"by,omitempty"`
	ByUnverified string `json:"by_unverified,omitempty"`
}

func answerOf(q hooks.Query, v hooks.Verdict) askAnswer {
	answer := askAnswer{Outcome: "answered", Option: v.Option, Text: v.Text, By: v.By}
	if v.By == "" {
		answer.ByUnverified = v.Agent
	}
	switch {
	case v.Stopped:
		answer.Outcome, answer.Option = "stopped", ""
	case v.Option == hooks.OptionDeny:
		answer.Outcome = "denied"
	case len(q.Options) == 0 && !q.FreeText:
		answer.Outcome = "allowed"
	}
	return answer
}

// String returns one line that is safe for a terminal.
func (a askAnswer) String() string {
	line := strings.ToUpper(a.Outcome[:1]) + a.Outcome[1:] + " by " + cmp.Or(a.By, a.ByUnverified+" (unverified)")
	if a.Outcome == "answered" && a.Option != "" {
		line += ": " + a.Option
	}
	if a.Text != "" {
		line += ": " + a.Text
	}
	return render.Escape(line)
}
