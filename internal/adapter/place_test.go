//go:build linux

package adapter

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

var otherBoot = place{Boot: "other", Network: "net:[1]"}

// leaveRecord writes the record of an adapter at p that was last touched some time ago.
func leaveRecord(tb testing.TB, run string, p place, age time.Duration) {
	tb.Helper()
	path := filepath.Join(run, instanceFile)
	must(tb, makeDir(run))
	must(tb, client.WritePrivateJSON(path, Instance{PID: 1, Address: "127.0.0.1:1", Key: "theirs", place: p}))
	setAge(tb, path, age)
}

func setAge(tb testing.TB, path string, age time.Duration) {
	must(tb, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
}

func exists(path string) bool { return !modified(path).IsZero() }

// Covers R4680, R4681.
func TestRunDirFollowsTheRecord(t *testing.T) {
	for name, c := range map[string]struct {
		place                place
		age                  time.Duration
		locked, aside, finds bool
	}{
		"another boot":             {place: otherBoot, age: 9 * time.Minute, aside: true},
		"another namespace":        {place: place{here().Boot, "net:[1]"}, locked: true, aside: true},
		"a clock that is ahead":    {place: otherBoot, age: -5 * time.Minute, aside: true},
		"a paused container":       {place: otherBoot, age: time.Hour, locked: true, aside: true},
		"stale":                    {place: otherBoot, age: 11 * time.Minute},
		"a clock that was reset":   {place: otherBoot, age: -24 * time.Hour},
		"a crash here":             {place: here()},
		"a sleep here":             {place: here(), age: time.Hour, locked: true, finds: true},
		"1.4.0, which has crashed": {},
		"1.4.0, which runs":        {age: time.Hour, locked: true, finds: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			leaveRecord(t, dir, c.place, c.age)
			if c.locked {
				unlock, err := platform.LockPath(dir, platform.Exclusive, 0)
				must(t, err)
				defer unlock()
			}
			if run := RunDir(dir); (run != dir) != c.aside {
				t.Errorf("the run directory is %s", run)
			}
			if _, err := Find(dir); (err == nil) != c.finds {
				t.Errorf("Find: %v", err)
			}
			if c.aside && !exists(filepath.Join(dir, instanceFile)) {
				t.Error("the record is deleted")
			}
		})
	}
}

func setUptime(tb testing.TB, d time.Duration) {
	original := uptime
	uptime = func() time.Duration { return d }
	tb.Cleanup(func() { uptime = original })
}

// Covers R4750.
func TestKilledAdapterOfThisMachineIsSucceededAtOnce(t *testing.T) {
	setUptime(t, 10*time.Second)
	container := place{here().Boot, "net:[1]"}
	for name, c := range map[string]struct {
		place                      place
		age                        time.Duration
		otherHost, otherMount, due bool
	}{
		"a reboot":                           {place: otherBoot, age: 3 * time.Minute, due: true},
		"another host":                       {place: otherBoot, age: 3 * time.Minute, otherHost: true},
		"another machine with the same name": {place: otherBoot, age: time.Second},
		"a namesake between two touches":     {place: otherBoot, age: time.Minute},
		"a container":                        {place: container, otherHost: true, due: true},
		"a container with its own locks":     {place: container, age: 3 * time.Minute, otherMount: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.start().hook("PreToolUse", "make")
			dir := r.cfg.Dir
			in, _ := readRecord(dir)
			r.stop()
			s := adopter(r)
			in.place = c.place
			in.FileSystem = "" // as on NFS, or from 1.5.0
			if c.otherMount {
				in.Device++
			}
			if c.otherHost {
				s.label.Host += "2"
			}
			must(t, client.WritePrivateJSON(filepath.Join(dir, logsDir, labelFile), s.label))
			must(t, client.WritePrivateJSON(filepath.Join(dir, instanceFile), in))
			setAge(t, filepath.Join(dir, instanceFile), c.age)
			if run := RunDir(dir); (run == dir) != c.due {
				t.Errorf("the run directory is %s", run)
			}
			if claimed, err := s.claim(dir, time.Now()); (claimed != "") != c.due || err != nil {
				t.Errorf("claimed %q, error %v", claimed, err)
			}
		})
	}
}

// Covers R4681.
func TestSecondMachineKeepsToItsSubdirectory(t *testing.T) {
	r := newRig(t)
	dir := r.cfg.Dir
	leaveRecord(t, dir, otherBoot, 0)
	r.start()
	must(t, os.Remove(filepath.Join(dir, instanceFile))) // the first machine's adapter stops
	must(t, Stop(t.Context(), dir))
	r.stop()
	for _, name := range []string{logsDir, testTool + sessionsSuffix} {
		if exists(filepath.Join(dir, name)) || !exists(filepath.Join(here().subdir(dir), name)) {
			t.Errorf("%s is in the wrong directory", name)
		}
	}
	if !exists(filepath.Join(dir, settingsFile)) || RunDir(dir) != dir {
		t.Error("the settings are not shared, or the next adapter would not return to the state directory")
	}
}

// Covers R4681.
func TestSubdirectoriesAreBounded(t *testing.T) {
	r := newRig(t)
	leaveRecord(t, r.cfg.Dir, otherBoot, 0)
	for i := range maxPlaces {
		must(t, makeDir(filepath.Join(r.cfg.Dir, placesDir, fmt.Sprint(i))))
	}
	if err := Run(t.Context(), r.cfg); err == nil || !strings.Contains(err.Error(), "fixed limit") {
		t.Errorf("Run: %v", err)
	}
}

// Covers R4680, R4682.
func TestAdapterKeepsItsRecordUntilItIsReplaced(t *testing.T) {
	shorten(t, &recordCheck)
	shorten(t, &touchAfter)
	r := newRig(t)
	record := filepath.Join(r.cfg.Dir, instanceFile)
	ended := make(chan error, 1)
	go func() { ended <- Run(t.Context(), r.cfg) }()
	poll.Until(t, "the record", func() bool { return exists(record) })
	must(t, os.Remove(record))
	poll.Until(t, "the record's return", func() bool { return exists(record) })
	setAge(t, record, time.Hour)
	poll.Until(t, "a touch", func() bool { return isFresh(modified(record), time.Now()) })
	if in, err := Find(r.cfg.Dir); err != nil || in.place != here() {
		t.Errorf("Find: %+v, %v", in, err)
	}
	leaveRecord(t, r.cfg.Dir, otherBoot, 0)
	if err := <-ended; !errors.Is(err, errReplaced) || !exists(record) {
		t.Errorf("Run: %v; the successor's record exists: %t", err, exists(record))
	}
}

// A stale record beside a new lock would send a second starter to a subdirectory.
// Covers R4681.
func TestStaleRecordGoesBeforeTheLockIsTaken(t *testing.T) {
	dir := t.TempDir()
	leaveRecord(t, dir, otherBoot, time.Hour)
	if _, err := Find(dir); !errors.Is(err, ErrNotRunning) || exists(filepath.Join(dir, instanceFile)) {
		t.Errorf("the record is still there, or Find fails: %v", err)
	}
}

// Covers R4706.
func TestDetachedAdapterNoticesNewSettings(t *testing.T) {
	shorten(t, &recordCheck)
	shorten(t, &touchAfter)
	r := newRig(t)
	r.cfg.Detached = true
	r.cfg.Consent = Consent{URL: r.cfg.URL, Content: Yes}
	s := &server{cfg: r.cfg}
	s.cfg.Settings = r.cfg.InEffect()
	invalid := r.cfg.Settings
	invalid.Capture = "mistyped"
	noToSay := r.cfg.Settings // which "install" saves without a restart, since nothing changes
	noToSay.Consent.Say = No
	for _, saved := range []*Settings{nil, &invalid, &noToSay, &r.cfg.Settings} {
		if saved != nil {
			must(t, saved.Save(r.cfg.Dir))
		}
		if s.hasNewSettings() {
			t.Errorf("%+v counts as new", saved)
		}
	}
	ended := make(chan error, 1)
	go func() { ended <- Run(t.Context(), r.cfg) }()
	withdrawn := r.cfg.Settings
	withdrawn.Consent.Content = No
	must(t, withdrawn.Save(r.cfg.Dir))
	if err := <-ended; !errors.Is(err, ErrNewSettings) {
		t.Errorf("Run: %v", err)
	}
	s.cfg.Detached = false
	if s.hasNewSettings() {
		t.Error("an adapter in the foreground would stop")
	}
}

// Covers R4707.
func TestSandboxWithoutLoopbackStartsNoAdapter(t *testing.T) {
	original := loopbackIsDown
	loopbackIsDown = func() bool { return true }
	t.Cleanup(func() { loopbackIsDown = original })
	dir := t.TempDir()
	leaveRecord(t, dir, place{here().Boot, "net:[1]"}, 0)
	if _, err := makeRunDir(dir); err == nil || exists(here().subdir(dir)) {
		t.Errorf("a subdirectory is made: %v", err)
	}
}

// Covers R4750.
func TestLockAloneDecidesOnALocalFileSystem(t *testing.T) {
	t.Cleanup(func() { localFileSystem = platform.LocalFileSystem })
	for name, c := range map[string]struct {
		writer, reader string
		locked, due    bool
	}{
		"a crash":              {writer: "ext4", reader: "ext4", due: true},
		"a living neighbour":   {writer: "ext4", reader: "ext4", locked: true},
		"an overlay on top":    {writer: "tmpfs", reader: "overlay"},
		"the server's adapter": {writer: "ext4"},
		"a client's, or 1.5.0": {reader: "ext4"},
		"two clients":          {},
	} {
		t.Run(name, func(t *testing.T) {
			localFileSystem = func(string) string { return c.writer }
			r := newRig(t).start()
			r.stop()
			dir := r.cfg.Dir
			r.place = otherBoot
			must(t, client.WritePrivateJSON(filepath.Join(dir, instanceFile), r.Instance))
			localFileSystem = func(string) string { return c.reader }
			if c.locked {
				unlock, err := platform.LockPath(dir, platform.Exclusive, 0)
				must(t, err)
				defer unlock()
			}
			if run := RunDir(dir); (run == dir) != c.due {
				t.Errorf("the run directory is %s", run)
			}
			must(t, makeDir(filepath.Join(dir, placesDir)))
			if claimed, err := adopter(r).claim(dir, time.Now()); (claimed != "") != c.due || err != nil {
				t.Errorf("claimed %q, error %v", claimed, err)
			}
		})
	}
}

// Covers R4707.
func TestOnlyAnUnusedAdapterWithoutARelayIsStranded(t *testing.T) {
	for name, c := range map[string]struct {
		process                                    hooks.Process
		socket                                     string
		foreground, first, relay, recent, stranded bool
		network, mainRan, mainRuns                 bool
	}{
		"a sandbox":                       {stranded: true},
		"an earlier sandbox's process":    {process: hooks.Process{PID: 2, Start: "1@elsewhere"}, stranded: true},
		"a living process":                {process: hooks.Process{PID: os.Getpid(), Start: thisProcess(t).Start}},
		"a recent hook":                   {recent: true},
		"in the foreground":               {foreground: true},
		"a sandbox that is the first":     {first: true, stranded: true},
		"the first, with a Unix socket":   {first: true, socket: "relay.sock"},
		"the socket's folder is hidden":   {first: true, socket: "run/relay.sock", stranded: true},
		"a later one, with a Unix socket": {socket: "relay.sock", stranded: true},
		"a machine's only adapter":        {first: true, network: true, mainRuns: true},
		"a second machine":                {network: true},
		"a container beside the main one": {network: true, mainRuns: true, stranded: true},
		"a container after the main one":  {network: true, mainRan: true, stranded: true},
		"with a relay":                    {relay: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			if c.relay {
				r.withRelay(testToken)
			}
			if c.socket != "" {
				t.Chdir(t.TempDir()) // a socket's path must be short
				r.cfg.URL = "unix:" + c.socket
			}
			r.cfg.Detached = !c.foreground
			startMain := func(runs bool) (stop func()) {
				if !runs {
					return func() {}
				}
				must(t, makeDir(r.cfg.Dir))
				unlock, err := platform.LockPath(r.cfg.Dir, platform.Exclusive, 0)
				must(t, err)
				return unlock
			}
			stopMain := startMain(c.mainRan)
			s := adopter(r)
			stopMain()
			s.runDir = here().subdir(r.cfg.Dir)
			if c.first {
				s.runDir = r.cfg.Dir
			}
			defer s.closeWorkers()
			setNetwork(t, c.network)
			stopMain = startMain(c.mainRuns)
			defer stopMain()
			origin, err := json.Marshal(hooks.Origin{Process: c.process})
			must(t, err)
			hook := httptest.NewRequest(http.MethodPost, "/", payload("SessionStart", ""))
			hook.SetPathValue("tool", testTool)
			hook.Header.Set(headerOrigin, string(origin))
			now := time.Now()
			s.serveHook(httptest.NewRecorder(), hook)
			w := s.workers[testTool]
			w.box.AwaitConnection(t.Context())
			watched := make(chan struct{})
			w.post(w.watchProcesses)
			w.post(func() { close(watched) })
			<-watched
			if !c.recent {
				now = time.Now().Add(strandedAfter)
			}
			if got := s.isStranded(now); got != c.stranded {
				t.Errorf("stranded: %t", got)
			}
		})
	}
}

// Covers R4707.
func TestStrandedAdapterExitsAndLeavesItsLog(t *testing.T) {
	shorten(t, &recordCheck)
	shorten(t, &strandedAfter)
	setNetwork(t, false)
	r := newRig(t)
	leaveRecord(t, r.cfg.Dir, otherBoot, 0)
	r.start().stop()
	r.cfg.Detached = true
	must(t, Run(t.Context(), r.cfg))
	if !hasEvents(here().subdir(r.cfg.Dir)) {
		t.Error("the log is gone")
	}
}

func setNetwork(t *testing.T, present bool) {
	original := lacksNetwork
	lacksNetwork = func(bool) bool { return !present }
	t.Cleanup(func() { lacksNetwork = original })
}
