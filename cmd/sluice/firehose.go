package main

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/cmdline"
)

const firehoseHelp = `Reads and feeds a repository event stream, com.atproto.sync.subscribeRepos: that
of a relay with the firehose surface, or of any other host that has one.

   sluice firehose tail
   sluice firehose tail --url wss://relay.example --cursor-file cursor --json
   sluice firehose publish frames.cbor

From one relay to another, by the frame:

   sluice firehose tail --url wss://one.example --raw |
      sluice firehose publish --url https://two.example -`

func (a *app) firehoseCommand() *cli.Command {
	return &cli.Command{
		Name:            "firehose",
		Usage:           "follow and feed a repository event stream (atproto)",
		Description:     firehoseHelp,
		HideHelpCommand: true,
		OnUsageError:    cmdline.OnUsageError,
		Commands:        []*cli.Command{a.firehoseTailCommand(), a.firehosePublishCommand()},
		Action:          requireSubcommand("tail or publish"),
	}
}

// firehoseURLFlag selects the relay. The aep token is never sent: the stream
// needs none, and the host may be a third party.
func firehoseURLFlag() cli.Flag {
	return &cli.StringFlag{
		Name:        flagURL,
		Usage:       "the relay's address: ws, wss, http, https or unix:/path [" + envURL + "]",
		DefaultText: client.DefaultURL,
	}
}

// firehoseRelay returns the relay that the flag and the environment name. Any
// error is a cmdline.UsageError.
func (a *app) firehoseRelay(cmd *cli.Command, token string) (*client.Relay, error) {
	address := cmd.String(flagURL)
	if !cmd.IsSet(flagURL) {
		address = a.variable(envURL)
	}
	r, err := client.New(client.HTTPAddress(address), token)
	if err != nil {
		return nil, cmdline.UsageError{Err: err}
	}
	return r, nil
}
