//go:build linux

package adapter

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/outbox"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// abandon leaves a session with unsent events in a run directory, as a crash in another boot does.
func abandon(r *rig, run string, age time.Duration) {
	crashed := newRig(r.TB)
	crashed.origin.Process = hooks.Process{PID: os.Getpid(), Start: thisProcess(r).Start}
	crashed.start().hook("PreToolUse", "make")
	crashed.stop()
	must(r, makeDir(run))
	must(r, os.Rename(filepath.Join(crashed.cfg.Dir, logsDir), filepath.Join(run, logsDir)))
	sessions, err := os.ReadFile(filepath.Join(crashed.cfg.Dir, testTool+sessionsSuffix))
	must(r, err)
	sessions = []byte(strings.ReplaceAll(string(sessions), here().Boot, otherBoot.Boot))
	must(r, os.WriteFile(filepath.Join(run, testTool+sessionsSuffix), sessions, 0o600))
	must(r, r.cfg.Save(r.cfg.Dir))
	must(r, client.WritePrivateJSON(filepath.Join(run, logsDir, labelFile), adopter(r).label))
	leaveRecord(r, run, otherBoot, age)
}

func thisProcess(tb testing.TB) platform.Process {
	p, err := platform.InspectProcess(os.Getpid())
	must(tb, err)
	return p
}

// adopter returns a server that does not listen, so that a test can say when it adopts.
func adopter(r *rig) *server {
	s, err := newServer(r.cfg, func() {})
	must(r, err)
	s.label = s.newLabel()
	return s
}

// Covers R4683.
func TestAdapterSendsAnAbandonedLog(t *testing.T) {
	r := newRig(t).withRelay(testToken)
	run := otherBoot.subdir(r.cfg.Dir)
	abandon(r, run, 11*time.Minute)
	r.run()
	r.expect("tool.requested", `"s1"`)
	poll.Until(t, "no subdirectory", func() bool {
		entries, _ := os.ReadDir(filepath.Dir(run))
		return len(entries) == 0
	})
}

// Covers R4683.
func TestALogOfThisPlaceIsTakenAtOnce(t *testing.T) {
	for p, due := range map[place]bool{here(): true, otherBoot: false} {
		r := newRig(t)
		run := p.subdir(r.cfg.Dir)
		abandon(r, run, 0)
		must(t, os.Remove(filepath.Join(run, instanceFile))) // as by a stranded adapter
		if claimed, err := adopter(r).claim(run, time.Now()); (claimed != "") != due || err != nil {
			t.Errorf("%v: claimed %q, error %v", p, claimed, err)
		}
	}
}

// Covers R4683.
func TestOneOfSeveralAdoptersGetsALog(t *testing.T) {
	setUptime(t, time.Hour)
	r := newRig(t)
	abandon(r, r.cfg.Dir, 9*time.Minute)
	must(t, makeDir(filepath.Join(r.cfg.Dir, placesDir)))
	if claimed, err := adopter(r).claim(r.cfg.Dir, time.Now()); claimed != "" || err != nil {
		t.Fatalf("a held log is claimed: %q, %v", claimed, err)
	}
	var adopting sync.WaitGroup
	for range 8 {
		s := adopter(r)
		adopting.Go(func() {
			if _, err := s.claim(r.cfg.Dir, time.Now().Add(2*time.Minute)); err != nil {
				t.Error(err)
			}
		})
	}
	adopting.Wait()
	if claimed, _ := filepath.Glob(filepath.Join(r.cfg.Dir, placesDir, "*")); len(claimed) != 1 {
		t.Errorf("claimed: %q", claimed)
	}
}

// Covers R4683, R4685.
func TestAdoptedLogOutlastsAnOutageAndEndsKilledSessions(t *testing.T) {
	for name, c := range map[string]struct {
		otherHost, resumed bool
		ends               int
	}{"a reboot": {ends: 1}, "another host": {otherHost: true}, "resumed since": {resumed: true}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			abandon(r, otherBoot.subdir(r.cfg.Dir), time.Hour)
			s := adopter(r)
			if c.otherHost {
				s.label.Host += "2"
			}
			if c.resumed {
				box, err := outbox.Open(outbox.Config{Dir: t.TempDir(), Relay: s.relay})
				must(t, err)
				defer func() { must(t, box.Close(t.Context())) }()
				_, err = box.Append(outbox.Event{Type: "session.started", Session: "s1"})
				must(t, err)
				s.workers[testTool] = &worker{box: box}
			}
			previous := ""
			for range 2 {
				s.adoptAll(t.Context())
				left, _ := filepath.Glob(filepath.Join(r.cfg.Dir, placesDir, "*"))
				if len(left) != 1 {
					t.Fatalf("subdirectories: %q", left)
				}
				if left[0] == previous {
					t.Error("the next round has not tried again")
				}
				previous = left[0]
			}
			var log []byte
			segments, _ := filepath.Glob(filepath.Join(r.cfg.Dir, placesDir, "adopted*", logsDir, testTool, "*.ndjson"))
			for _, path := range segments {
				text, err := os.ReadFile(path)
				must(t, err)
				log = append(log, text...)
			}
			if text := string(log); strings.Count(text, `"tool.requested"`) != 1 || strings.Count(text, `"session.ended"`) != c.ends {
				t.Errorf("the log has:\n%s", text)
			}
		})
	}
}

// Covers R4684.
func TestLogWaitsForAnAdapterOfItsRelay(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"relay": func(c *Config) { c.URL += "/other" },
		"token": func(c *Config) { c.Token = "from-a-flag" },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			run := otherBoot.subdir(r.cfg.Dir)
			abandon(r, run, time.Hour)
			change(&r.cfg)
			for _, age := range []time.Duration{time.Hour, maxAbandoned + time.Hour} {
				claimed, err := adopter(r).claim(run, time.Now().Add(age))
				if claimed != "" || err != nil || exists(run) != (age < maxAbandoned) {
					t.Errorf("after %s: claimed %q, error %v, exists %t", age, claimed, err, exists(run))
				}
			}
		})
	}
}

// Covers R4684.
func TestAdapterWithAnEarlierTokenTakesNoLog(t *testing.T) {
	r := newRig(t)
	must(t, r.cfg.Save(r.cfg.Dir))
	earlier := adopter(r)
	r.cfg.Token = "of-the-next-login"
	run := otherBoot.subdir(r.cfg.Dir)
	abandon(r, run, time.Hour)
	if claimed, err := earlier.claim(run, time.Now()); claimed != "" || err != nil {
		t.Errorf("claimed %q, error %v", claimed, err)
	}
}

// Covers R4705.
func TestRestartBringsTheSubdirectoryAlong(t *testing.T) {
	r := newRig(t)
	leaveRecord(t, r.cfg.Dir, otherBoot, 0) // killed by a reboot
	r.start().hook("PreToolUse", "make")
	r.stop()
	leaveRecord(t, r.cfg.Dir, otherBoot, time.Hour)
	r.run()
	poll.Until(t, "the session and its events", func() bool {
		tools := r.status().Tools
		return len(tools) == 1 && tools[0].Sessions == 1 && tools[0].Pending > 0
	})
	if exists(filepath.Join(here().subdir(r.cfg.Dir), testTool+sessionsSuffix)) {
		t.Error("the sessions are left behind")
	}
}
