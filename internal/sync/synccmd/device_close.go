package synccmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// Flags of the commands that close an owner.
const (
	flagDeviceCloseFirst = "close-first"
	flagDeviceNoPull     = "no-pull"
)

const deviceCloseHelp = `Closes an owner at every relay now. The relays delete its data, and refuse every
device that has its phrase. This cannot be undone.

   sluice device close

During an unfinished re-key, it closes the old owner and leaves the new one alone.
Otherwise it closes the current owner, after asking.

The device keeps its rows and files, and "sluice device rekey" sends them again under
a new phrase. The command first downloads what the device lacks. If a file is
unavailable, it names the file and stops, unless you pass --force.

Exit codes: 0 no relay has the owner open, 1 one may still have, 78 the command line
is wrong.`

// abandonedText describes an owner that a forced re-key left open (D57).
const abandonedText = `an earlier phrase still works: restore a device from it, and run "sluice device close" there`

func (a *app) deviceCloseCommand() *cli.Command {
	return a.deviceSubcommand("close", "shut a phrase out of the relays now, and delete its data there", "", deviceCloseHelp,
		(*deviceRun).closeOwner, append(closeFlags(), deviceYesFlag())...)
}

// closeFlags are the flags that closeOptions reads.
func closeFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: flagDeviceForce, Usage: "continue even if some data cannot be downloaded first"},
		&cli.BoolFlag{Name: flagDeviceNoPull, Usage: "keep this device's rows as they are: do not pull other devices' changes first"},
	}
}

// closeOptions reads the flags and starts the progress line. With listFiles, the
// files that the device lacks are named before anything is closed (D58).
func (r *deviceRun) closeOptions(listFiles bool) device.CloseOptions {
	o := device.CloseOptions{Force: r.cmd.Bool(flagDeviceForce), NoPull: r.cmd.Bool(flagDeviceNoPull), Progress: r.startSyncLine().progress}
	if listFiles {
		o.Lacking = r.sayLacking
	}
	return o
}

func (r *deviceRun) sayLacking(files []synccrypt.Manifest) {
	if len(files) == 0 {
		r.say("this device holds every file that it knows of")
	}
	for _, m := range files {
		r.say("this device lacks the file %s (%s, %s)", m.BlobID, m.MimeType, sizeText(m.ByteSize))
	}
}

func (r *deviceRun) closeOwner(ctx context.Context) error {
	if _, err := r.arguments(0, 0); err != nil {
		return err
	}
	return r.with(func(d *device.Device) error {
		owner, err := d.OldOwnerID()
		if err != nil {
			return err
		}
		phrase := "the old phrase"
		if owner == "" {
			owner, phrase = d.OwnerID(), "the phrase"
			question := fmt.Sprintf("Close the current owner %s for good, and delete its data at every relay?", owner)
			if err := r.confirm(ctx, question); err != nil {
				return err
			}
		}
		results, err := d.CloseOwner(ctx, owner, r.closeOptions(true))
		r.line.end()
		for _, c := range results {
			r.say("%s: %s", c.Relay, phraseText(phrase, c.State))
		}
		if err == nil && owner == d.OwnerID() {
			r.say(`the data stays on this device: "sluice device rekey" sends it again under a new phrase`)
		}
		return err
	})
}

// phraseText says whether a phrase works at a relay.
func phraseText(phrase string, state devicestore.PhraseState) string {
	switch state {
	case devicestore.PhraseClosed:
		return phrase + " no longer works"
	case devicestore.PhraseUnknown:
		return "the relay does not know " + phrase + ": it has no data to serve, but the phrase may register again"
	}
	return phrase + ` still works: "sluice device close" shuts it out`
}

// oldPhraseTexts describes the phrases from before a re-key at a relay (D57).
func (r relayStatus) oldPhraseTexts() (texts []string) {
	if r.OldPhrase != "" {
		texts = append(texts, phraseText("the old phrase", r.OldPhrase))
	}
	if r.EarlierPhraseWorks {
		texts = append(texts, abandonedText)
	}
	return texts
}

// exposed reports whether a phrase from before a re-key works at the relay.
func (r relayStatus) exposed() bool {
	return r.OldPhrase == devicestore.PhraseWorks || r.EarlierPhraseWorks
}

// sayOldPhrases says for each relay whether the old phrase still works.
func (r *deviceRun) sayOldPhrases(d *device.Device) error {
	s, err := d.Status()
	for _, relay := range statusFrom("", s).Relays {
		for _, text := range relay.oldPhraseTexts() {
			r.say("%s: %s", relay.URL, text)
		}
	}
	return err
}

// removeRelay removes a relay, and warns if an old phrase still works there.
func (r *deviceRun) removeRelay(d *device.Device, url string) error {
	before, err := d.Status()
	if err != nil {
		return err
	}
	err = d.RemoveRelay(url)
	after, statusErr := d.Status()
	if err = errors.Join(err, statusErr); err != nil {
		return err
	}
	kept := map[string]bool{}
	for _, relay := range after.Relays {
		kept[relay.URL] = true
	}
	for _, relay := range statusFrom("", before).Relays {
		if relay.exposed() && !kept[relay.URL] {
			r.say("warning: an old phrase still works at %s, and this device will not close it there", relay.URL)
		}
	}
	return nil
}
