package life

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// write does one of the operations whose work goes on after the reply.
func (l *life) write(fleet string) {
	oneOf(l.random, l.publish, l.ask, l.answer, l.take, l.deleteSession, l.erase, l.burst)(fleet)
}

func (l *life) kill(fleet string) {
	l.write(fleet)
	l.roll(byKill)
}

// overlap starts each node's successor before it stops the node. Two relays then share a file.
func (l *life) overlap(fleet string) {
	l.tolerate(sharedFile...)
	l.tolerate(noCheckpoint...)
	for i := range l.programs {
		l.programs[i] = current
		old := l.nodes[i]
		l.nodes[i] = l.start(current)
		l.nodes = append(l.nodes, old)
		l.publish(fleet)
		l.write(fleet)
		l.nodes = l.nodes[:len(l.programs)]
		l.stop(old, gracefully)
	}
}

// resize leaves a cluster alone, whose limits are the stream's.
func (l *life) resize(string) {
	if l.isCluster {
		return
	}
	l.historyMiB = oneOf(l.random, 1, 2, 4)
	l.historyAge = oneOf(l.random, shortAge, time.Hour)
	l.roll(gracefully)
}

// downtime outlasts a short history. A cluster keeps its totals through that only after a clean stop (R2625).
func (l *life) downtime(string) {
	how := gracefully
	if l.isCluster {
		l.tolerate(noCheckpoint...)
	} else {
		how = oneOf(l.random, gracefully, byKill)
	}
	l.stopAll(how)
	sleep(shortAge + 5*time.Second)
	l.startAll()
}

// visit goes back to the previous release for a few steps, on all nodes or on one.
func (l *life) visit(string) {
	if l.previous == "" {
		return
	}
	for i := range 1 + l.random.IntN(len(l.programs)) {
		l.programs[i] = l.previous
	}
	l.visitSteps = 2 + l.random.IntN(4)
	l.roll(oneOf(l.random, gracefully, byKill))
}

func (l *life) countVisit() {
	l.visitSteps--
	if l.visitSteps == 0 {
		l.endVisit()
		l.checkPromises(l.anyNode())
	}
}

func (l *life) endVisit() {
	if slices.Contains(l.programs, l.previous) {
		l.programs = slices.Repeat([]string{current}, len(l.programs))
		l.roll(gracefully)
	}
}

// prepareToTrim upgrades first if only 1.13 has had the file. That release can get stuck when it
// trims a file that no later one has raised.
func (l *life) prepareToTrim() {
	if !l.isRaised && !l.isCluster {
		l.endVisit()
	}
}

// backup is a copy of the history, and what was true of it.
type backup struct {
	path     string
	model    model
	isRaised bool
	erased   []string // the fleets that have been erased since
}

// backUp copies a file while the relay runs, and the files of NATS while nothing does.
func (l *life) backUp(string) {
	b := &backup{path: filepath.Join(l.home, fmt.Sprint("backup", l.next())), model: l.clone(), isRaised: l.isRaised}
	l.backups = append(l.backups, b)
	if !l.isCluster {
		_, err := l.history("backup", b.path)
		l.must("a backup succeeds", err)
		return
	}
	l.stopAll(gracefully)
	l.whileNATSIsDown(func(s *natstest.Server) { l.must("files can be copied", os.CopyFS(b.path, os.DirFS(s.Dir))) })
	l.startAll()
}

// restore follows the steps of docs/reference/history.md.
func (l *life) restore(fleet string) {
	if len(l.backups) == 0 {
		l.backUp(fleet)
		l.write(fleet)
	}
	b := oneOf(l.random, l.backups...)
	l.stopAll(gracefully)
	l.model = b.model.clone()
	l.isRaised = b.isRaised
	l.scrubbed = 0
	l.endQuestions("void", (*question).isLive)
	l.tolerate(withheld...)
	if l.isCluster {
		l.restoreCluster(b)
	} else {
		_, err := l.history("restore", b.path)
		l.must("a restore succeeds", err)
	}
	l.startAll()
	for _, fleet := range slices.Clone(b.erased) {
		l.erase(fleet)
	}
}

func (l *life) restoreCluster(b *backup) {
	l.whileNATSIsDown(func(s *natstest.Server) {
		l.must("files can be copied", errors.Join(os.RemoveAll(s.Dir), os.CopyFS(s.Dir, os.DirFS(b.path))))
	})
	if l.hasAsked {
		_, err := l.history("void")
		l.must("restored questions can be voided", err)
	}
	clear(l.readers)
	l.tolerate(noCheckpoint...)
}

func (l *life) export(fleet string) {
	id := l.emitProbe(fleet)
	l.soon("an export has the latest event", func() error { // it fails if a trim overtakes it (R850)
		out, err := l.history("export", "--fleet", fleet)
		return errors.Join(err, unless(strings.Contains(out, id), "%s is missing", id))
	})
}

// fillDisk lets another program use up the volume for a while. Clients go on meanwhile, and repeat what is refused.
func (l *life) fillDisk(fleet string) {
	if !l.isMounted {
		return
	}
	l.prepareToTrim()
	l.tolerateOutage()
	ballast := testrelay.FillDisk(l.t, l.volume)
	var freeing sync.WaitGroup
	defer func() {
		freeing.Wait()
		if l.isCluster { // the stream may have turned over, so a kill before the next save could cost totals (R2318, R2603)
			sleep(8 * time.Second)
		}
	}()
	freeing.Go(func() {
		time.Sleep(3 * time.Second)
		if err := os.Remove(ballast); err != nil {
			l.t.Error(err)
		}
		if l.isCluster { // NATS needs a restart after that
			l.whileNATSIsDown(func(*natstest.Server) {})
		}
	})
	l.write(fleet)
	l.publish(fleet)
	l.burst(fleet)
}
