package fleetload

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// installedPeers returns a directory with the programs of "make peers", or of
// SLUICE_PEERS, and with this tree's configurations after edit.
func installedPeers(t *testing.T, edit *strings.Replacer) string {
	t.Helper()
	installed, err := filepath.Abs(cmp.Or(os.Getenv("SLUICE_PEERS"), "../../bin/peers"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, program := range []string{"nats-server", "centrifugo"} {
		if _, err := os.Stat(filepath.Join(installed, program)); err != nil {
			t.Skipf(`%s is not installed: run "make peers", or set SLUICE_PEERS`, program)
		}
		if err := os.Symlink(filepath.Join(installed, program), filepath.Join(dir, program)); err != nil {
			t.Fatal(err)
		}
	}
	for _, config := range []string{"nats-deployed.conf", "nats-return.conf", "nats-flood.conf", "centrifugo-deployed.json", "centrifugo-return.json"} {
		text, err := os.ReadFile(filepath.Join("../rivals/peers", config))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, config), []byte(edit.Replace(string(text))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// FLEETLOAD-2, FLEETLOAD-4.
func TestDeployedPeersDeliverAndAcknowledge(t *testing.T) {
	t.Parallel()
	f, o := quickFleet(t, installedPeers(t, strings.NewReplacer()), "nats-deployed", "centrifugo-deployed", "nats-streams", "centrifugo-streams")
	f.Overload = false
	_, r, err := runFleet(t.Context(), t, f, o)
	if err != nil || len(r.Curves) != 4 {
		t.Fatalf("%v: %+v", err, r)
	}
	for _, c := range r.Curves {
		if c.Note != "" {
			t.Fatalf("%s, %s: %s", c.Server, c.Form, c.Note)
		}
		p, fleet := c.Fixed[0], c.Form == Deployed
		if !p.complete() || p.Deliveries == 0 || (p.Pongs.Max > 0) != fleet || (p.Questions.Max > 0) != fleet {
			t.Errorf("%s, %s: %+v", c.Server, c.Form, p)
		}
	}
}

// FLEETLOAD-4.
func TestAPeerWithoutItsHistoryIsLeftOut(t *testing.T) {
	t.Parallel()
	edit := strings.NewReplacer(`"history_size": 300, "history_ttl": "10m"`, "", "$BENCH_DATA", `"`+t.TempDir()+`"`)
	f, o := quickFleet(t, installedPeers(t, edit), "nats-streams", "centrifugo-streams")
	_, r, err := runFleet(t.Context(), t, f, o)
	if err != nil || len(r.Curves) != 2 {
		t.Fatalf("%v: %+v", err, r)
	}
	for _, c := range r.Curves {
		if !strings.Contains(c.Note, "checking its history") || len(c.Fixed) > 0 {
			t.Errorf("%+v", c)
		}
	}
}
