// On macOS and Windows, an SSL_CERT_FILE that is meant for another program must not replace the system's authorities.
//go:debug x509sslcertoverrideplatform=0

package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter/adaptercmd"
	"github.com/sluice-relay/sluice/internal/aep/aepcmd"
	"github.com/sluice-relay/sluice/internal/aepws/aepwscmd"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/firehose/firehosecmd"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/sync/synccmd"
)

func main() {
	a := app{Env: cmdline.ProcessEnv(), serve: runRelay}
	os.Exit(a.main(context.Background(), os.Args))
}

// app is the program: its environment and its relay, which tests replace.
type app struct {
	*cmdline.Env
	// serve runs the relay until the context ends and everything is drained.
	serve func(context.Context, config.Config, *slog.Logger, io.Writer, relayControl) error
}

// main runs the program and returns its exit code.
func (a *app) main(ctx context.Context, args []string) int {
	return a.Run(ctx, a.command(), args)
}

// command returns the root of the command tree.
func (a *app) command() *cli.Command {
	root := a.Root(slices.Concat(
		[]*cli.Command{a.upCommand(upSteps{adaptercmd.Offer, aepcmd.OpenBoard, aepcmd.PhoneAddress}), a.serveCommand()},
		a.teamCommands(),
		adaptercmd.Commands(a.Env),
		aepcmd.Commands(a.Env),
		[]*cli.Command{a.doctorCommand()},
		synccmd.Commands(a.Env),
		firehosecmd.Commands(a.Env),
		aepwscmd.Commands(a.Env),
		[]*cli.Command{a.tokenCommand(), a.versionCommand()},
	))
	root.Usage = "relay events from AI agents to their subscribers"
	root.Version = describeBuild(version(), commit())
	root.Description = "On a laptop, start with \"sluice up\". For a team, run \"sluice init\" on a server.\n" +
		"\"sluice COMMAND --help\" explains a command, with examples."
	root.CustomRootCommandHelpTemplate = rootTemplate
	root.Metadata = map[string]any{helpGroups: func() []helpGroup { return commandGroups(root) }}
	root.EnableShellCompletion = true
	root.ConfigureShellCompletionCommand = configureCompletion
	return root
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
		Name:  "version",
		Usage: "print the version",
		Action: func(_ context.Context, cmd *cli.Command) error {
			if err := cmdline.NoArguments(cmd); err != nil {
				return err
			}
			cli.ShowVersion(cmd.Root())
			return nil
		},
	}
}
