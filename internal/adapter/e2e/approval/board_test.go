//go:build linux

package approval

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// page is the board's logic in Node. The test carries its frames and its commands.
type page struct {
	script *nodetest.Script
	input  *json.Encoder
}

// card is a question on the board. Command is nil if the card does not offer the option.
type card struct {
	Shown   string
	Command json.RawMessage
}

// openPage skips the test if Node is missing.
func openPage(t *testing.T) *page {
	nodetest.Need(t)
	dir := t.TempDir()
	fixture.NoError(t, board.Page().Write(filepath.Join(dir, "assets")))
	fixture.NoError(t, os.CopyFS(filepath.Join(dir, "testdata"), os.DirFS("testdata")))
	cmd := exec.Command("node", filepath.Join(dir, "testdata", "board.mjs"))
	input, err := cmd.StdinPipe()
	fixture.NoError(t, err)
	return &page{nodetest.Start(t, "board.mjs", cmd), json.NewEncoder(input)}
}

// look brings the page up to date and returns its cards. A page that reloads forgets the
// cards that it had.
func (r *round) look(reload bool, option string) (cards []card) {
	socket := r.dial(r.reader, `"role":"consumer"`)
	defer socket.Close()
	r.check(socket.SendText(`{"type":"watch","id":"rows"}`))
	var frames []string
	r.readUntil(socket, func(e relaytest.Envelope, text string) bool {
		if e.Type != "row" || strings.Contains(text, relaytest.Quote(r.session)) {
			frames = append(frames, text)
		}
		return e.Type == "snapshot.end"
	})
	r.check(r.page.input.Encode(object{"reload": reload, "frames": frames, "option": option}))
	r.page.script.Next(&cards)
	return cards
}

// offering is look without the cards that do not offer the option.
func (r *round) offering(reload bool, option string) []card {
	return slices.DeleteFunc(r.look(reload, option), func(c card) bool { return c.Command == nil })
}

// tap chooses an option on one of the cards that offer it.
func (r *round) tap(option string) attempt {
	offering := r.offering(r.oneIn(2), option)
	if len(offering) == 0 {
		return attempt{result: "no card offers it"}
	}
	c := pick(r, offering...)
	command, err := relaytest.ParseEnvelope(string(c.Command))
	r.check(err)

	socket := r.dial(r.reader, `"role":"both"`)
	defer socket.Close()
	r.check(socket.SendText(`{"type":"subscribe","id":"answers","filter":{"type":["control.accepted","control.rejected"]}}`))
	r.check(socket.SendText(string(c.Command)))
	a := attempt{shown: c.Shown, hasHeading: true, result: "no acknowledgement of " + string(c.Command)}
	for {
		m, err := socket.Next(r.patience())
		if relaytest.IsTimeout(err) {
			return a
		}
		r.check(err)
		if e, _ := relaytest.ParseEnvelope(string(m.Data)); e.Cause == command.IDString() {
			a.accepted = e.Type == "control.accepted"
			a.result = string(c.Command) + "\n" + string(m.Data)
			return a
		}
	}
}

// R2506: the digest alone would let these answers pass, so the property does not show them.
func TestBoardOffersOnlyDenyInAConflict(t *testing.T) {
	p := openPage(t)
	w := newWorld(t, rand.New(rand.NewPCG(quickSeed, 1)), setup{})
	w.page = p
	for _, c := range []struct {
		name            string
		deletes, reload bool
	}{
		{"marked while its card is shown", false, false},
		{"marked before the page is loaded", false, true},
		{"known only to the page", true, false},
	} {
		r := w.ask(byAsk, "full", onBoard)
		r.note("%s", c.name)
		if c.deletes {
			r.delete(operator)
		}
		repeat := r.copyAt(aep.LevelRedacted)
		repeat[aep.AttrProject] = forgedName
		r.publish("bot", r.json(repeat))
		poll.Until(t, "the repeat", func() bool {
			rows := r.rows(plain, "")
			return slices.ContainsFunc(rows, func(row row) bool { return row.Session == r.session && (c.deletes || row.Conflicts != nil) })
		})
		if cards := r.offering(c.reload, allow); len(cards) > 0 {
			r.fail("a card offers Allow:\n%s", cards[0].Shown)
		}
		r.disturbed = false // an acknowledgement must come
		if r.end(r.tap(deny)) != deny {
			r.fail("Deny has no effect")
		}
	}
}

// R2504: the digest alone refuses this answer too, but as one to a forged text.
func TestBoardStatesTheCeilingThatHidesAText(t *testing.T) {
	p := openPage(t)
	w := newWorld(t, rand.New(rand.NewPCG(quickSeed, 1)), setup{})
	w.page = p

	r := w.ask(byAsk, "metadata", onBoard)
	a := r.tap(allow)
	if r.end(a) == allow || !strings.Contains(a.result, approval.ReasonTextWithheld) {
		r.fail("Allow is not rejected as %s", approval.ReasonTextWithheld)
	}

	r = w.ask(byAsk, "full", onBoard)
	if r.end(r.tap(allow)) != allow {
		r.fail("Allow has no effect")
	}
}
