package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
)

const tokenShowHelp = `Prints a signed token's claims. Without TOKEN it reads standard input, which keeps
the token out of the process list and the shell's history:

   sluice token show --access access.toml < token.txt

With --access it checks the token as the relay would, and exits with 1 and the
reason if the relay would refuse it. Without --access, nothing is verified.`

func (a *app) tokenShowCommand() *cli.Command {
	return &cli.Command{
		Name:        "show",
		Usage:       "explain a token, and check it against an access file",
		ArgsUsage:   "[TOKEN]",
		Description: tokenShowHelp,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "access", Usage: "verify the token with this access `FILE`", TakesFile: true},
			cmdline.CAFileFlag(),
		},
		Action: a.runTokenShow,
	}
}

func (a *app) runTokenShow(_ context.Context, cmd *cli.Command) error {
	token, err := a.tokenArgument(cmd)
	if err != nil {
		return cmdline.UsageError{Err: err}
	}
	if auth.HasInvitation(token) && !signed.Shaped([]byte(token)) {
		return fmt.Errorf("token show: %w", auth.ErrInvitation)
	}
	claims, err := signed.Inspect(token)
	readable, status := err == nil, "not verified; to verify it, pass --access"
	if cmd.IsSet("access") {
		access, fileErr := auth.ReadAccessFile(cmd.String("access"))
		if fileErr != nil {
			return cmdline.UsageError{Err: fmt.Errorf("--access: %w", fileErr)}
		}
		roots, fileErr := a.Roots(cmd)
		if fileErr != nil {
			return fileErr
		}
		access.Trust(roots)
		var g *auth.Grant
		if g, err = verifyToken(access, token); err != nil {
			status = "refused"
		} else if g.Claims() == nil {
			return fmt.Errorf("token show: not a signed token; the access file lists it as grant %q", g.Name)
		} else {
			claims = *g.Claims()
			readable = true
			status = "valid"
		}
	}
	if readable {
		_, writeErr := a.Stdout.Write(describeToken(&claims, status, time.Now()))
		err = cmp.Or(err, writeErr)
	}
	if err != nil {
		return errors.New("token show: " + render.Escape(err.Error()))
	}
	return nil
}

func (a *app) tokenArgument(cmd *cli.Command) (string, error) {
	token := cmd.Args().First()
	if cmd.NArg() > 1 {
		return "", errors.New("token show takes one token")
	}
	if cmd.NArg() == 0 || token == "-" {
		if f, ok := cmd.Root().Reader.(io.Writer); ok && cmdline.Terminal(f) != nil {
			return "", errors.New("token show needs a token, as an argument or on standard input")
		}
		text, err := io.ReadAll(io.LimitReader(cmd.Root().Reader, 2*signed.MaxTokenBytes))
		if err != nil {
			return "", err
		}
		token = string(text)
	}
	return auth.CleanSecret(strings.TrimPrefix(token, "Bearer "))
}

func verifyToken(access *auth.Access, token string) (g *auth.Grant, err error) {
	verifier := auth.New()
	if _, err := verifier.Load(nil, access); err != nil {
		return nil, err
	}
	done := make(chan struct{})
	verifier.Verify(netip.Addr{}, token, func(grant *auth.Grant, reason error) {
		g, err = grant, reason
		close(done)
	})
	<-done
	if keys, ok := errors.AsType[*signed.KeysError](err); ok && keys.Cause != nil {
		err = fmt.Errorf("%w: %w", keys, keys.Cause)
	}
	return g, err
}

// describeToken returns a line for each claim that is set or required.
func describeToken(c *signed.Claims, status string, now time.Time) (text []byte) {
	row := func(label, value string) {
		if value != "" {
			text = fmt.Appendf(text, "%-11s %s\n", label, render.Escape(value))
		}
	}
	row("name", auth.SpecOf(c).Name)
	row("fleet", cmp.Or(c.Fleet, "(not set)"))
	row("may", cmp.Or(strings.Join(c.May, ", "), "(not set)"))
	row("filter", c.Filter)
	row("capture", c.Capture)
	if c.MaxConnections != 0 {
		row("connections", fmt.Sprint("at most ", c.MaxConnections))
	}
	if c.EventsPerSecond != 0 {
		row("events", fmt.Sprintf("at most %.10g per second", c.EventsPerSecond))
	}
	row("delay", claimDelay(c.Delay, auth.SpecOf(c).Delay))
	row("min delay", claimDelay(c.MinDelay, auth.SpecOf(c).MinDelay))
	row("issuer", cmp.Or(c.Issuer, "(not set)"))
	row("audience", cmp.Or(strings.Join(c.Audience, ", "), "(not set)"))
	row("id", c.ID)
	row("issued", claimTime(c.IssuedAt, now))
	row("not before", claimTime(c.NotBefore, now))
	row("expires", cmp.Or(claimTime(c.Expires, now), "(not set)"))
	row("status", status)
	return text
}

// claimDelay describes a claimed delay, of which the relay uses inForce.
func claimDelay(claimed, inForce string) string {
	if _, err := aep.ParseDelay(claimed); claimed != "" && err != nil {
		return fmt.Sprintf("%s (%s is %v)", cmp.Or(inForce, "ignored"), claimed, err)
	}
	return inForce
}

func claimTime(t, now time.Time) string {
	switch timestamp, distance := t.UTC().Format(time.RFC3339), t.Sub(now).Abs().Round(time.Second); {
	case t.IsZero():
		return ""
	case t.After(now):
		return fmt.Sprintf("%s (in %v)", timestamp, distance)
	default:
		return fmt.Sprintf("%s (%v ago)", timestamp, distance)
	}
}
