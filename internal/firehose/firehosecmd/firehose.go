package firehosecmd

import (
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const firehoseHelp = `Reads and publishes to a repository event stream
(com.atproto.sync.subscribeRepos). tail works with a relay's firehose surface
and with any other host that serves such a stream.

   sluice firehose tail
   sluice firehose tail --url wss://relay.example --cursor-file cursor --json
   sluice firehose publish frames.cbor

Copy frames from one relay to another:

   sluice firehose tail --url wss://one.example --raw |
      sluice firehose publish --url https://two.example -`

func (a *app) firehoseCommand() *cli.Command {
	return &cli.Command{
		Name:        "firehose",
		Usage:       "read and publish to a repository event stream (atproto)",
		Description: firehoseHelp,
		Commands:    []*cli.Command{a.firehoseTailCommand(), a.firehosePublishCommand()},
		Action:      cmdline.RequireSubcommand("tail or publish"),
	}
}

// firehoseURLFlag selects the relay. The aep token is never sent: the stream
// needs none, and the host may be a third party.
func firehoseURLFlag() cli.Flag {
	return &cli.StringFlag{
		Name:        cmdline.FlagURL,
		Usage:       "the relay's `URL`: ws, wss, http, https or unix:/path [" + cmdline.EnvURL + "]",
		DefaultText: client.DefaultURL,
	}
}

// firehoseRelay returns the relay that the flag and the environment name. Any
// error is a cmdline.UsageError.
func (a *app) firehoseRelay(cmd *cli.Command, token string) (*client.Relay, error) {
	return a.RelayAt(cmd, client.HTTPAddress(a.Address(cmd)), token)
}
