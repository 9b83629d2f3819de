package main

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// envURL is the variable that names the relay for all commands that speak to
// one.
const envURL = "SLUICE_URL"

// Flags of all commands that speak to a relay. There is none for the token
// itself: everyone on the machine sees the arguments of a process.
const (
	flagURL       = "url"
	flagTokenFile = "token-file"
)

// relayFlags returns the flags that say which relay a command speaks to;
// [app.relay] reads them.
func relayFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name:        flagURL,
			Usage:       "the relay's `URL`: http, https or unix:/path [" + envURL + "]",
			DefaultText: client.DefaultURL,
		},
		&cli.StringFlag{
			Name: flagTokenFile,
			Usage: "send the first token in `FILE` (- for standard input) instead of " + config.EnvToken +
				" [" + config.EnvTokenFile + "]",
			DefaultText: "none",
		},
	}
}

// relay returns the relay that the flags and the environment name. Any error
// is a cmdline.UsageError.
func (a *app) relay(cmd *cli.Command) (*client.Relay, error) {
	address := cmd.String(flagURL)
	if !cmd.IsSet(flagURL) {
		address = a.variable(envURL)
	}
	token, err := a.token(cmd)
	if err != nil {
		return nil, cmdline.UsageError{Err: err}
	}
	r, err := client.New(address, token)
	if err != nil {
		return nil, cmdline.UsageError{Err: err}
	}
	return r.WithTokenFile(a.tokenFile(cmd)), nil
}

// tokenFile returns the file that [app.token] reads, "" if there is none.
func (a *app) tokenFile(cmd *cli.Command) string {
	switch file := cmd.String(flagTokenFile); {
	case file == "-":
		return ""
	case file != "", a.variable(config.EnvToken) != "":
		return file
	}
	return a.variable(config.EnvTokenFile)
}

// token returns the token for the AEP routes, "" for none.
func (a *app) token(cmd *cli.Command) (string, error) {
	return a.tokenFrom(cmd, config.EnvToken, config.EnvTokenFile)
}

// tokenFrom returns the token of --token-file, else of the first of the
// variables that is not empty, else "". An empty flag is an error: it is most
// likely an unset shell variable.
func (a *app) tokenFrom(cmd *cli.Command, variables ...string) (string, error) {
	if file := cmd.String(flagTokenFile); file == "-" {
		return stdinToken(cmd)
	} else if file != "" {
		return firstToken(auth.ReadTokenFile(file))
	}
	if cmd.IsSet(flagTokenFile) {
		return "", fmt.Errorf("--%s %w", flagTokenFile, errNoTokenFile)
	}
	for _, name := range variables {
		switch value := a.variable(name); {
		case value == "":
		case name == config.EnvTokenFile:
			return firstToken(auth.ReadTokenFile(value))
		default:
			return a.tokenVariable(name)
		}
	}
	return "", nil
}

// stdinToken reads the token from standard input, unless the command's events
// come from there.
func stdinToken(cmd *cli.Command) (string, error) {
	files := cmd.Args().Slice()
	publishes := cmd.Name == "emit" || cmd.Name == "publish"
	if publishes && (len(files) == 0 || slices.Contains(files, "-")) {
		return "", fmt.Errorf("--%s: standard input cannot hold both the token and the events", flagTokenFile)
	}
	return firstToken(auth.ReadTokens("on standard input", cmd.Root().Reader))
}

func firstToken(tokens []string, err error) (string, error) {
	if err != nil {
		return "", fmt.Errorf("token file %w", err)
	}
	return tokens[0], nil
}

// variable returns a variable of the environment, "" if it is not set.
func (a *app) variable(name string) string {
	if a.lookup == nil {
		return ""
	}
	value, _ := a.lookup(name)
	return value
}
