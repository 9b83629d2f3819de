package life

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// These are parts of the warnings that a life brings about on purpose. Any other warning or error breaks a promise.
var (
	// tinyLimits follow from the settings.
	tinyLimits = []string{
		"from=all replays only the buffers",
		"from replay; raise",
		"the history drops events before",
		"fill the memory for summaries",
		"power cut",
		"has just started and waits",
	}
	// noCheckpoint follows a start before the first save, or a cluster's pause that outlasts its history (R2612).
	noCheckpoint = []string{"the history has no checkpoint", "another relay has saved a checkpoint with events", "is reading its history back"}
	// overtaken is what 1.13 says of work that an erasure or a shutdown has ended.
	overtaken = []string{`retrying" error="the fleet was erased"`, `retrying" error="the history is closed"`}
	// withheld follows when a backup brings an erased fleet back.
	withheld = []string{"a fleet is withheld, because"}
	// sharedFile follows when another process has the file open while a relay overwrites what was removed.
	sharedFile = []string{"another process is using the write-ahead log"}
)

// tolerate allows some warnings until the end of the life.
func (l *life) tolerate(parts ...string) { l.tolerated = append(l.tolerated, parts...) }

// mustLogNothingUnexpected reads the lines that are new.
func (l *life) mustLogNothingUnexpected() {
	for i, n := range l.started {
		expected := slices.Concat(tinyLimits, l.tolerated, n.tolerated)
		if n.program != current {
			expected = append(expected, overtaken...)
		}
		for line := range strings.Lines(n.log.String()[n.seenBytes:]) {
			if !strings.HasSuffix(line, "\n") {
				break
			}
			n.seenBytes += len(line)
			isExpected := slices.ContainsFunc(expected, func(part string) bool { return strings.Contains(line, part) })
			if !isExpected && !strings.Contains(line, " level=INFO ") && !l.isWarningOfOutage(line) {
				l.must("the log has no unexpected warning", fmt.Errorf("relay %d: %s", i+1, line))
			}
		}
	}
}

// tolerateOutage allows any warning, though no error, until what fails in the next seconds has timed out.
func (l *life) tolerateOutage() {
	l.mustLogNothingUnexpected()
	l.outageEnd = time.Now().Add(45 * time.Second)
}

func (l *life) isWarningOfOutage(line string) bool {
	stamp, _, isWarning := strings.Cut(strings.TrimPrefix(line, "time="), " level=WARN ")
	at, err := time.Parse(time.RFC3339, stamp)
	return isWarning && err == nil && at.Before(l.outageEnd)
}
