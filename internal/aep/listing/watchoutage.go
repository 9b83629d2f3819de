package listing

// Outage describes a relay's loss of contact with its history. The zero value means that there
// is no outage.
type Outage struct {
	Outdated string // why the rows may be out of date (R1630)
	Refuses  bool   // watches and readers with a cursor must go to another node (R1632)
}

// SetOutdated sets the reason, sent with later snapshots of the session list, why the list may be
// out of date; "" means that it is current. It reports whether the reason has changed. If so, the
// caller sends every watcher a new snapshot. Any goroutine.
func (t *Watches) SetOutdated(reason string) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed = t.outdated != reason
	t.outdated = reason
	return changed
}

func (t *Watches) outdatedReason() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outdated
}

// Watching reports whether the watcher, which may be nil, has a watch.
func (v *Watcher) Watching() bool { return v != nil && v.Selector != nil }

// Renew sends the watch a new snapshot.
func (v *Watcher) Renew() { v.Set(v.Watch, nil) }
