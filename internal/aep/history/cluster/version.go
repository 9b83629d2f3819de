package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// minimumVersion names the oldest servers without the faults that faultsOf lists.
const minimumVersion = "NATS 2.14.3 or later, or 2.12.12 or a later 2.12"

// keyServerVersion is the key of the metadata in which a server that describes a stream
// gives its own version.
const keyServerVersion = "_nats.ver"

// Outdated reports whether the stream's leader, or the server that this node is connected
// to, was older than the minimum at the last look. It does not block.
func (l *Log) Outdated() bool {
	version := l.outdated.Load()
	return version != nil && *version != ""
}

// checkVersions warns when it finds another outdated version than the last time (R4420). The
// follower looks the stream up at each heartbeat, so this also sees a new leader, and the
// server after a reconnection. Only NATS's system account could ask the other servers.
func (l *Log) checkVersions(info *jetstream.StreamInfo) {
	versions := []string{info.Config.Metadata[keyServerVersion], l.conn.client().ConnectedServerVersion()}
	var version string
	if i := slices.IndexFunc(versions, func(v string) bool { return faultsOf(v) != "" }); i >= 0 {
		version = versions[i]
	}
	previous := l.outdated.Swap(&version)
	isNew := previous == nil || *previous != version
	if isNew && version != "" {
		l.cfg.Logger.Warn("a NATS server is too old; upgrade all of them to "+minimumVersion,
			"version", version, "reason", faultsOf(version))
	}
}

// upgradeAdvice returns a remark for an error if the connected server is too old to have atomic
// batches, and otherwise "".
func (l *Log) upgradeAdvice() string {
	version := l.conn.client().ConnectedServerVersion()
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil || slices.Compare([]int{major, minor}, []int{2, 12}) >= 0 {
		return ""
	}
	return fmt.Sprintf(" (NATS %s has no atomic batches: use %s)", version, minimumVersion)
}

// faultsOf says how a server of that version can fail under the relay's use. It returns ""
// if the version meets the minimum, or cannot be read.
//
//	Fault                                                     Fixed in
//	a direct get deadlocks with a write                       2.12.2
//	an atomic batch takes two locks in the wrong order        2.12.8, 2.14.0
//	a replica that catches up during an atomic batch panics   2.12.12, 2.14.3
//
// NATS has released no 2.13.
func faultsOf(version string) string {
	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return ""
	}
	release, _, _ := strings.Cut(version, "+")
	isPreRelease := strings.Contains(release, "-")
	before := func(fixedMinor, fixedPatch int) bool {
		order := slices.Compare([]int{major, minor, patch}, []int{2, fixedMinor, fixedPatch})
		return order < 0 || (order == 0 && isPreRelease)
	}
	const crash = "crash while it catches up with the other servers"
	switch {
	case before(12, 2):
		return "it can deadlock when the history is read during a write, and then stores nothing until it is restarted"
	case before(12, 8):
		return "it can deadlock in an atomic batch, or " + crash
	case before(12, 12), minor != 12 && before(14, 3):
		return "during an atomic batch, it can " + crash
	}
	return ""
}
