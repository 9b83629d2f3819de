package life

import (
	"fmt"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/smalldisk"
)

const (
	// shortAge is the least that the relay allows, for its history and for records.
	shortAge = time.Minute
	// volumeBytes is far more than a life stores, until it fills the disk on purpose.
	volumeBytes = 160 << 20
)

// deployment is the processes of a life, and their settings.
type deployment struct {
	home       string
	volume     string // holds the history
	isMounted  bool   // the volume is one of its own, and can be filled
	nats       *natstest.Cluster
	historyMiB int
	historyAge time.Duration

	programs   []string // what each place in nodes runs from its next start
	nodes      []*node
	started    []*node // those that have stopped too
	visitSteps int     // left until this version returns
	isRaised   bool    // this version has opened the file

	tolerated []string // parts of warnings
	outageEnd time.Time
}

// node is one run of a relay.
type node struct {
	*process.Relay
	program   string
	client    *http.Client
	log       relaytest.LogBuffer
	seenBytes int      // of the log
	tolerated []string // beside those of the life
}

// ending is how a relay is ended.
type ending bool

const (
	gracefully ending = true
	byKill     ending = false
)

func (l *life) deploy(isOld bool) {
	l.home = l.t.TempDir()
	l.volume = l.home
	if slices.ContainsFunc(l.steps, func(s step) bool { return s.operation == "fulldisk" }) {
		l.tryToMount()
	}
	l.programs = []string{current}
	if isOld {
		l.programs[0] = l.previous
		l.visitSteps = 4
	}
	if l.isCluster {
		l.programs = slices.Repeat(l.programs, 2)
		l.nats = natstest.Start(l.t, 1)
	}
	if l.isCluster && l.isMounted {
		l.whileNATSIsDown(func(s *natstest.Server) { s.Dir = filepath.Join(l.volume, "nats") })
	}
	l.grantAccess()
	l.startAll()
}

// unskippable ends only its goroutine where a test would be skipped.
type unskippable struct{ testing.TB }

func (u unskippable) Skipf(format string, args ...any) {
	u.Logf("this life never fills its disk: "+format, args...)
	runtime.Goexit()
}

func (l *life) tryToMount() {
	var mounting sync.WaitGroup
	mounting.Go(func() {
		l.volume = smalldisk.Mount(unskippable{l.t}, volumeBytes)
		l.isMounted = true
	})
	mounting.Wait()
}

func (l *life) whileNATSIsDown(do func(*natstest.Server)) {
	server := l.nats.Servers[0]
	server.Stop()
	do(server)
	server.Start()
	l.nats.WaitReady()
}

func (l *life) historyFile() string { return filepath.Join(l.volume, "data", "history.db") }

func (l *life) settings() []string {
	settings := []string{
		"HOME=" + l.home, "AEP_TOKEN=" + l.operator, "SLUICE_ACCESS=" + l.accessFile(), "SLUICE_SURFACES=aep", "SLUICE_ADMIN=off",
		"SLUICE_BOARD=off", "GOGC=300", "GOMAXPROCS=2", // these make a start cheaper
		fmt.Sprintf("SLUICE_HISTORY=%dMiB", l.historyMiB), fmt.Sprint("SLUICE_HISTORY_AGE=", l.historyAge), fmt.Sprint("SLUICE_QUESTIONS_AGE=", shortAge),
	}
	if l.isCluster {
		return append(settings, "SLUICE_CLUSTER="+l.nats.URL(), "SLUICE_DATA="+filepath.Join(l.home, fmt.Sprint("node", len(l.started))))
	}
	return append(settings, "SLUICE_DATA="+filepath.Dir(l.historyFile()))
}

// start starts a relay, and waits until it is ready.
func (l *life) start(program string) *node {
	l.t.Helper()
	n := &node{program: program, client: &http.Client{Transport: &http.Transport{DisableCompression: true}, Timeout: poll.Patience}}
	cmd := process.RelayCommand(program, []string{"serve"}, l.settings()...)
	cmd.Stderr = &n.log
	cmd.SysProcAttr = platform.Attached()
	var err error
	n.Relay, err = process.StartRelay(cmd)
	l.must("the relay starts", err)
	l.t.Cleanup(n.Kill)
	l.started = append(l.started, n)
	l.isRaised = l.isRaised || program == current
	l.soon("the relay starts", func() error { return l.checkReady(n) })
	return n
}

func (l *life) stop(n *node, how ending) {
	l.t.Helper()
	l.must("the relay runs", unless(n.Alive(), "exit code %d", n.ExitCode()))
	if how == byKill {
		l.tolerate(noCheckpoint...)
		n.Kill()
		return
	}
	began := time.Now()
	l.must("the relay stops cleanly", n.Stop())
	if time.Since(began) >= 2*time.Second { // on a busy machine, the last saves can run out of that time (R464)
		n.tolerated = []string{"context canceled"}
		l.tolerate(noCheckpoint...)
	}
}

func (l *life) startAll() {
	for _, program := range l.programs {
		l.nodes = append(l.nodes, l.start(program))
	}
}

func (l *life) stopAll(how ending) {
	for _, n := range l.nodes {
		l.stop(n, how)
	}
	l.nodes = nil
}

// roll restarts one node after the other.
func (l *life) roll(how ending) {
	for i, n := range l.nodes {
		l.stop(n, how)
		l.nodes[i] = l.start(l.programs[i])
	}
}

func (l *life) anyNode() *node { return oneOf(l.routing, l.nodes...) }

// history runs "sluice history", and returns all that it prints.
func (l *life) history(args ...string) (string, error) {
	l.tolerate(sharedFile...)
	out, err := process.Command(l.programs[0], append([]string{"history"}, args...), l.settings()...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out[max(0, len(out)-1000):])
	}
	return string(out), err
}

// recentLogs returns the last lines of the latest relays.
func (l *life) recentLogs() string {
	var all strings.Builder
	for i := max(0, len(l.started)-2*len(l.programs)); i < len(l.started); i++ {
		n := l.started[i]
		fmt.Fprintf(&all, "\nrelay %d, at %s, of this version: %t, running: %t\n", i+1, n.Addr, n.program == current, n.Alive())
		lines := slices.Collect(strings.Lines(n.log.String()))
		for _, line := range lines[max(0, len(lines)-10):] {
			fmt.Fprintf(&all, "\t%.400s\n", strings.TrimSpace(line))
		}
	}
	return all.String()
}
