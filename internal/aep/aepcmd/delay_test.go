package aepcmd

import (
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/test/cmdtest"
	"github.com/sluice-relay/sluice/internal/test/fixture"
	"github.com/sluice-relay/sluice/internal/test/poll"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// The completion is a routine event, and the wait for it is shorter than the delay.
func TestR1032ControlUnderADelay(t *testing.T) {
	for _, setting := range []string{"SLUICE_DELAY=10s", "SLUICE_MIN_DELAY=10s"} {
		p := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret, setting)
		target, err := relaytest.StartControlTarget(relaytest.TargetConfig{
			Addr: p.Addr, Token: cmdtest.Secret, Session: "s", Accepts: []string{"control.cancel", "control.attention.respond"},
		})
		fixture.NoError(t, err)
		for args, want := range map[string]string{
			"cancel --run r1 --wait --wait-timeout 3s": "accepted\nrun.cancelled\n",
			"cancel --run r2 --wait --wait-timeout 3s": "accepted\nrun.cancelled\n",
			"respond --attention q --option allow":     "accepted\n",
		} {
			o := sluice.Run(t, nil, []string{"AEP_TOKEN=" + cmdtest.Secret}, strings.Fields("control "+args+" --session s --url "+p.Addr)...)
			if o.Code != cmdline.ExitOK || o.Stdout != want {
				t.Errorf("%s, %s: exit %d, %q, %q", setting, args, o.Code, o.Stdout, o.Stderr)
			}
		}
		fixture.NoError(t, target.Close())
	}
}

func TestR1034TailAsksForADelay(t *testing.T) {
	f := fixture.Start(t, nil)
	for delay, way := range map[time.Duration]string{time.Second: "--ws=false", 2 * time.Second: "--ws"} {
		cmd, _ := tail(t, &cmdtest.Relay{Addr: f.Addr}, io.Discard, "--delay", delay.String(), way)
		f.AwaitSnapshot(t, "a consumer with the delay", func(s *admin.Snapshot) bool {
			return slices.ContainsFunc(s.Slowest, func(c admin.Consumer) bool { return c.Delay == delay })
		})
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

// Covers R1034.
func TestForwardUnderAMinimumDelay(t *testing.T) {
	r, p := newForwardRig(t, nil), cmdtest.Serve(t, "SLUICE_MIN_DELAY=10s")
	p.Post(t, failedRuns("a", 1, 0))
	cmd := exec.CommandContext(cmdtest.Context(t), cmdtest.Binary(t), "forward", "--url", p.Addr, "--since=all", "--rate=1000")
	cmd.Env = append([]string{cmdtest.AsProgram}, r.env...)
	fixture.NoError(t, cmd.Start())
	poll.Until(t, "the stored event", func() bool { return r.all() == "a0" })
	p.Post(t, relaytest.Event{ID: "b", Type: "run.failed", Session: "b"}.JSON())
	p.Post(t, relaytest.Event{ID: "q", Type: "attention.requested", Session: "q"}.JSON())
	poll.Until(t, "the question", func() bool { return r.all() == "a0 b q" })
	fixture.NoError(t, cmd.Process.Signal(os.Interrupt))
	fixture.NoError(t, cmd.Wait())
}
