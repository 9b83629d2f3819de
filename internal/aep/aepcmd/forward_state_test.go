package aepcmd

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R4895 and R4896.
func TestForwardKeepsACursorForEachWebhook(t *testing.T) {
	r, p := newForwardRig(t, nil), cmdtest.Serve(t)
	file := cmdtest.File(t, "webhook", r.url+"/file\n")
	one, two, filed := "--to="+r.url+"/one", "--to="+r.url+"/two", "--to-file="+file
	for _, to := range []string{one, two, filed} {
		r.catchUp(p, cmdline.ExitOK, "", to)
	}
	p.Post(t, failedRuns("a", 1, 0))
	r.catchUp(p, cmdline.ExitOK, "a0", one)
	r.catchUp(p, cmdline.ExitOK, "a0 a0", two)
	r.catchUp(p, cmdline.ExitOK, "a0 a0", one)

	// The file keeps its own cursor, although others on its host are further.
	if err := os.WriteFile(file, []byte(r.url+"/rotated\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.catchUp(p, cmdline.ExitOK, "a0 a0 a0", filed)

	p.Post(t, failedRuns("b", 1, 0))
	r.catchUp(p, cmdline.ExitOK, "a0 a0 a0 b0", one+"-rotated")
}

// channelRig runs forward for several webhooks of one host. The relay's tokens are
// blue0 to blue4 and green0 to green4, of the fleets blue and green.
type channelRig struct {
	*forwardRig
	relay *cmdtest.Relay
	home  string
	seq   uint64
}

func newChannelRig(t *testing.T) *channelRig {
	t.Parallel()
	var grants []string
	for _, fleet := range []string{"blue", "green"} {
		for i := range 5 {
			name := fleet + strconv.Itoa(i)
			grants = append(grants, `{name = "`+name+`", token = "`+name+`", fleet = "`+fleet+`", may = ["publish", "observe"]}`)
		}
	}
	access := testrelay.Access(t, "grant = ["+strings.Join(grants, ",")+"]")
	return &channelRig{forwardRig: newForwardRig(t, map[string]int{}), relay: cmdtest.Serve(t, "AEP_TOKEN=plain", access), home: t.TempDir()}
}

func (r *channelRig) publish(fleet string, e relaytest.Event, age time.Duration) {
	r.t.Helper()
	e.Session = "s"
	e.Seq = r.seq
	e.Time = time.Now().Add(-age).UTC().Format(time.RFC3339)
	r.seq++
	if o := sluice.Run(r.t, strings.NewReader(e.JSON()), []string{"AEP_TOKEN=" + fleet + "0"}, "emit", "--url", r.relay.Addr); o.Code != cmdline.ExitOK {
		r.t.Fatalf("%+v", o)
	}
}

func (r *channelRig) fail(fleet, id string) {
	r.t.Helper()
	r.publish(fleet, relaytest.Event{Type: "run.failed", ID: id}, 0)
}

// run checks the events that one run posts to a path, or to the webhook in args if the path is "".
func (r *channelRig) run(token, path string, code int, want string, args ...string) {
	r.t.Helper()
	time.Sleep(20 * time.Millisecond) // the times of files advance in ticks
	r.mu.Lock()
	r.received = nil
	r.mu.Unlock()
	r.env = []string{"HOME=" + r.home, "AEP_TOKEN=" + token, envWebhookURL + "=" + r.url + path}
	r.catchUp(r.relay, code, want, args...)
}

func (r *channelRig) expect(token, path, want string, args ...string) {
	r.t.Helper()
	r.run(token, path, cmdline.ExitOK, want, args...)
}

// refuse checks a run whose webhook is revoked at the last of the wanted events.
func (r *channelRig) refuse(token, path, want string) {
	r.t.Helper()
	r.mu.Lock()
	r.refusals[want[strings.LastIndex(want, " ")+1:]] = 404
	r.mu.Unlock()
	r.run(token, path, cmdline.ExitFailed, want)
}

func (r *channelRig) states() []string {
	paths, _ := filepath.Glob(filepath.Join(r.home, ".local/state/sluice/forward/*.json"))
	return paths
}

// Covers R4896.
func TestForwardContinuesARevokedWebhookThatRanLast(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/ops", "")
	r.expect("blue0", "/dev", "")
	r.fail("blue", "a")
	r.expect("blue0", "/ops", "a")
	r.fail("blue", "b")
	r.expect("blue0", "/dev", "a b")
	r.refuse("blue0", "/ops", "b")
	r.expect("blue0", "/ops-new", "b")
	r.expect("blue0", "/ops-new", "")
	r.expect("blue0", "/dev", "")
}

// Covers R4896.
func TestForwardContinuesWebhooksThatAreReplacedTogether(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/ops", "")
	r.expect("blue0", "/dev", "")
	r.expect("blue0", "/ops", "")
	r.fail("blue", "a")
	r.fail("blue", "b")
	r.refuse("blue0", "/dev", "a b") // it caught up earlier, but has come further
	r.refuse("blue0", "/ops", "a")
	r.expect("blue0", "/dev-new", "a b")
	r.expect("blue0", "/ops-new", "a b")
	r.expect("blue0", "/third", "")
}

// Covers R4896.
func TestForwardStartsFromTheEarlierOfSinceAndTheCursor(t *testing.T) {
	r := newChannelRig(t)
	r.fail("blue", "a")
	r.expect("blue0", "/first", "a", "--since=all")
	r.expect("blue0", "/second", "a", "--since=all")
	r.expect("blue0", "/second", "", "--since=all")

	// A standing --since does not reach back to what a replaced URL has missed.
	r.fail("blue", "b")
	later := "--since=" + time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	r.expect("blue0", "/third", "b", later)

	// Under a new token, it neither repeats an event nor skips one that was published late.
	r.home = t.TempDir()
	r.expect("blue0", "/", "a b", "--since=1h")
	r.publish("blue", relaytest.Event{Type: "run.failed", ID: "late"}, 48*time.Hour)
	r.expect("blue1", "/", "late", "--since=1h")
	r.expect("blue2", "/", "", "--since=1h")
}

// Covers R4896.
func TestForwardIgnoresAnAbandonedState(t *testing.T) {
	for name, c := range map[string]struct {
		idle time.Duration
		want string
	}{"for a week": {7 * 24 * time.Hour, "a"}, "for longer": {9 * 24 * time.Hour, ""}} {
		t.Run(name, func(t *testing.T) {
			r := newChannelRig(t)
			r.expect("blue0", "/replaced", "")
			r.fail("blue", "old")
			r.expect("blue0", "/live", "old")
			others := r.states()
			r.expect("blue0", "/abandoned", "")
			for _, path := range r.states() {
				if !slices.Contains(others, path) {
					if err := os.Chtimes(path, time.Time{}, time.Now().Add(-c.idle)); err != nil {
						t.Fatal(err)
					}
				}
			}
			r.fail("blue", "a")
			r.expect("blue0", "/live", "a")
			r.expect("blue0", "/new", c.want)
		})
	}
}

// Covers R4895 and R4896.
func TestForwardWithATokenThatChangesAtEachRun(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/ops", "")
	r.expect("blue0", "/dev", "")
	for _, token := range []string{"blue1", "blue2", "blue3"} {
		r.fail("blue", token)
		r.expect(token, "/dev", token)
		if token != "blue3" {
			r.expect(token, "/ops", token)
		}
	}
	r.refuse("blue3", "/ops", "blue3")
	r.expect("blue4", "/ops-new", "blue3")
	r.expect("blue4", "/dev", "")
}

// Covers R4895 and R4896.
func TestForwardKeepsACursorForEachToken(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/all", "")
	r.expect("green0", "/all", "")
	r.fail("blue", "b1")
	r.fail("green", "g1")
	r.expect("blue0", "/all", "b1")
	r.fail("blue", "b2")
	r.expect("green0", "/all", "g1")

	// Both tokens are replaced at once, and green's new one runs first.
	r.expect("green1", "/all", "")
	r.expect("blue1", "/all", "b2")
}

// Covers R4871.
func TestForwardTakesNoEventOfAnotherFleetForARepeat(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/all", "")
	r.fail("blue", "same")
	r.expect("blue0", "/all", "same")
	r.fail("green", "same")
	r.expect("green0", "/all", "same")
	r.expect("blue1", "/all", "", "--since=1h")
}

// Covers R2804 and R4871.
func TestForwardAcceptsAFilterOnAPublishersFleet(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/all", "", `--filter={"sluicefleet":"blue"}`)
}

// Covers R4896.
func TestForwardKnowsThatALiveRunHasCaughtUp(t *testing.T) {
	r := newChannelRig(t)
	r.expect("blue0", "/live", "")
	live := r.states()[0]
	r.expect("blue0", "/ops", "")
	r.fail("blue", "a") // it may arrive together with the stream's opening
	cmd := exec.CommandContext(cmdtest.Context(t), cmdtest.Binary(t), "forward", "--url", r.relay.Addr, "--to", r.url+"/live")
	cmd.Env = append([]string{cmdtest.AsProgram}, r.env...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "a mark at the cursor", func() bool {
		var s struct {
			Cursor   string
			Recent   []byte
			CaughtUp struct{ Cursor string } `json:"caught_up"`
		}
		text, _ := os.ReadFile(live)
		return json.Unmarshal(text, &s) == nil && len(s.Recent) > 0 && s.CaughtUp.Cursor == s.Cursor
	})
	r.expect("blue0", "/ops-new", "a")
	_ = cmd.Process.Signal(os.Interrupt)
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// Covers R4945.
func TestForwardSettlesAnotherTokensQuestion(t *testing.T) {
	for name, c := range map[string]struct {
		token, path string
		code        int
		want        string
	}{
		"of its fleet":                   {"blue1", "/blue", cmdline.ExitOK, "open"},
		"of its fleet, for another URL":  {"blue1", "/new", cmdline.ExitOK, "open"},
		"of a fleet that shares the URL": {"green0", "/blue", cmdline.ExitOK, "open closed"},
		"of a fleet with another URL":    {"green0", "/green", cmdline.ExitFailed, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newChannelRig(t)
			file := cmdtest.File(t, "webhook", r.url+"/blue\n")
			args := []string{"--to-file=" + file, "--open-for=1h", "--when=question"}
			r.expect("blue0", "", "", args...)
			r.publish("green", relaytest.Event{Type: "run.failed", ID: "same-session"}, 0)
			r.publish("blue", relaytest.Event{Type: "attention.requested", ID: "open"}, 0)
			r.publish("blue", relaytest.Event{Type: "attention.requested", ID: "closed"}, 0)
			r.publish("blue", relaytest.Event{Type: "attention.resolved", ID: "end", Subject: "closed"}, 0)
			r.expect("blue0", "", "", args...)

			waiting := r.states()[0] + ".waiting"
			text, _ := os.ReadFile(waiting)
			due := regexp.MustCompile(`"due":"\d{4}`).ReplaceAll(text, []byte(`"due":"2000`))
			if err := errors.Join(os.WriteFile(waiting, due, 0o600), os.WriteFile(file, []byte(r.url+c.path+"\n"), 0o600)); err != nil {
				t.Fatal(err)
			}
			r.run(c.token, "", c.code, c.want, args...)
		})
	}
}
