package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1  // the relay failed, or did not drain in time (R464)
	exitUsage  = 78 // bad command line or configuration (R11); EX_CONFIG, because a Go crash exits with 2
)

func main() {
	cmdline.ProtectStderr()
	a := app{
		lookup: os.LookupEnv,
		stdout: os.Stdout,
		stderr: os.Stderr,
		serve:  runRelay,
		exits:  true,
	}
	os.Exit(a.main(context.Background(), os.Args))
}

// app holds the program's environment, which tests replace. It is immutable.
type app struct {
	lookup         func(string) (string, bool) // os.LookupEnv
	stdout, stderr io.Writer
	// serve runs the relay until the context ends and everything is drained.
	serve func(context.Context, config.Config, *slog.Logger, io.Writer, relayControl) error
	// exits is set if the process exits right after main. Signals then stay
	// caught, so that a late one cannot change the exit code (R460).
	exits bool
}

// main runs the program and returns its exit code.
func (a *app) main(ctx context.Context, args []string) int {
	return cmdline.Exit(a.stderr, "sluice", a.command().Run(ctx, args), exitUsage)
}

// command returns the root of the command tree.
func (a *app) command() *cli.Command {
	return &cli.Command{
		Name:    "sluice",
		Usage:   "relay events from AI agents to their subscribers",
		Version: describeBuild(version(), commit()),
		Description: "Start with \"sluice serve\"; \"sluice serve --help\" shows how to publish and\n" +
			"watch events with curl, and lists every setting.",
		Writer:                          a.stdout,
		ErrWriter:                       a.stderr,
		HideHelpCommand:                 true,
		EnableShellCompletion:           true,
		ConfigureShellCompletionCommand: configureCompletion,
		OnUsageError:                    cmdline.OnUsageError,
		ExitErrHandler:                  func(context.Context, *cli.Command, error) {}, // main reports
		Commands: []*cli.Command{
			a.serveCommand(), a.adapterCommand(), a.tailCommand(), a.forwardCommand(),
			a.emitCommand(), a.controlCommand(), a.sessionsCommand(), a.timelineCommand(),
			a.validateCommand(), a.demoCommand(), a.doctorCommand(), a.syncCommand(), a.deviceCommand(), a.firehoseCommand(),
			a.aepwsCommand(), a.tokenCommand(), a.agentCommand(), a.versionCommand(),
		},
		Action: helpOrUnknown,
	}
}

// configureCompletion lists the library's completion command in the help and
// gives it our exit codes.
func configureCompletion(c *cli.Command) {
	c.Hidden = false
	c.Usage = "print a completion script for bash, zsh, fish or pwsh"
	c.Description = "Source what it prints, or put it where the shell looks for completions:\n\n" +
		"   source <(sluice completion bash)\n" +
		"   sluice completion fish > ~/.config/fish/completions/sluice.fish\n\n" +
		"Bash needs the bash-completion package."
	c.OnUsageError = cmdline.OnUsageError
	c.HideHelpCommand = true
	c.Action = func(_ context.Context, cmd *cli.Command) error {
		if shell := cmd.Args().First(); shell != "" {
			return cmdline.UsageError{Err: fmt.Errorf("no completion for %q%s: see sluice completion --help", shell, cmdline.SuggestCommand(cmd, shell))}
		}
		return cli.ShowSubcommandHelp(cmd)
	}
}

// versionCommand prints the version, as --version does.
func (a *app) versionCommand() *cli.Command {
	return &cli.Command{
		Name:         "version",
		Usage:        "print the version",
		OnUsageError: cmdline.OnUsageError,
		Action: func(_ context.Context, cmd *cli.Command) error {
			if err := cmdline.NoArguments(cmd); err != nil {
				return err
			}
			cli.ShowVersion(cmd.Root())
			return nil
		},
	}
}
