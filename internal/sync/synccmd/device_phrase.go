package synccmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/sync/device"
)

const flagDeviceYes = "yes"

// answerBytes bounds what is read as the answer to a question.
const answerBytes = 64

var errUnconfirmed = errors.New("not confirmed: answer yes, or pass --" + flagDeviceYes)

const devicePhraseHelp = `Prints the owner's recovery phrase or key again, after asking:

   sluice device phrase
   sluice device phrase --yes > phrase.txt

Anyone who sees it can read and change all the data. The question guards against
accidents only: whoever can read the device's directory can read the phrase.`

func (a *app) devicePhraseCommand() *cli.Command {
	return a.deviceSubcommand("phrase", "print the recovery phrase again, after asking", "", devicePhraseHelp, (*deviceRun).phrase, deviceYesFlag())
}

func (r *deviceRun) phrase(ctx context.Context) error {
	if _, err := r.arguments(0, 0); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error {
		if err := r.confirm(ctx, "Anyone who sees the recovery phrase can read and change all the data. Show it?"); err != nil {
			return err
		}
		secret, err := d.Credential()
		if err == nil {
			_, err = fmt.Fprintln(r.out, secret)
		}
		return err
	})
}

func deviceYesFlag() cli.Flag {
	return &cli.BoolFlag{Name: flagDeviceYes, Usage: "do not ask"}
}

// confirm asks on standard error and reads the answer from standard input,
// unless --yes is set. Any answer but yes is errUnconfirmed.
func (r *deviceRun) confirm(ctx context.Context, question string) error {
	if r.cmd.Bool(flagDeviceYes) {
		return nil
	}
	fmt.Fprint(r.Stderr, question, " [y/N] ")
	answer, err := bufio.NewReader(io.LimitReader(cmdline.StoppableStdin(ctx, r.cmd), answerBytes)).ReadString('\n')
	if f, ok := r.cmd.Root().Reader.(*os.File); err != nil || !ok || !isatty.IsTerminal(f.Fd()) {
		fmt.Fprintln(r.Stderr) // no line break was echoed
	}
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errUnconfirmed
	}
	return nil
}
