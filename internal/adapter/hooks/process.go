package hooks

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Several processes can work on one session of a tool, as "claude -p --continue"
// does beside a window. Each has its own session here, so it cannot touch the
// questions, runs or commands of another (HOOK-8). The first is stored under the
// tool's ID, and the others under keys of their own. A later process reuses the
// entry of one that has ended.

// toolID returns the tool's ID for the session that is stored under key.
func (s *session) toolID(key string) string { return cmp.Or(s.Beside, key) }

func (s *session) isOpen() bool { return !s.Started.IsZero() && !s.Ended }

// keysOf returns the sorted keys of the sessions that have one ID in the tool.
func (m *Mapper) keysOf(id string) (keys []string) {
	for key, s := range m.sessions {
		if s.toolID(key) == id {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// sessionOfProcess returns the key of the hook's session. If there is none under
// that key yet, fresh is the one to store.
func (c *call) sessionOfProcess(id string) (key string, fresh *session) {
	sessions, process := c.mapper.sessions, c.origin.Process
	if s := sessions[id]; s != nil && s.isOpen() && s.Origin.Process == process {
		return id, nil
	}
	var newest, shared, unused string
	for _, key := range c.mapper.keysOf(id) {
		s := sessions[key]
		switch {
		case !s.isOpen():
			unused = cmp.Or(unused, key)
			continue
		case s.Origin.Process == process:
			return key, nil
		case s.Origin.Process.PID == 0 || s.Anonymous:
			shared = key
		}
		if newest == "" || s.Started.After(sessions[newest].Started) {
			newest = key
		}
	}
	if process.PID == 0 {
		shared = newest
	}
	if key = cmp.Or(shared, unused); key != "" {
		return key, nil
	}
	if newest == "" {
		return id, &session{ID: id}
	}
	for n := 2; key == "" || sessions[key] != nil; n++ {
		key = fmt.Sprint(id, "#", n)
	}
	// As one that has ended, it starts under a new ID, and names its parent.
	return key, &session{ID: sessions[newest].ID, Beside: id, Ended: true}
}

// resumes returns how often the tool's session has continued under a new ID.
func (m *Mapper) resumes(id string) (count int) {
	for _, key := range m.keysOf(id) {
		count = max(count, m.sessions[key].Resumes)
	}
	return count
}

// sessionAt returns the started session that telemetry of the time t belongs to,
// or nil. Telemetry names no process, so the latest run before t decides.
func (m *Mapper) sessionAt(id string, t time.Time) (found *session) {
	for _, key := range m.keysOf(id) {
		s := m.sessions[key]
		if !s.Started.IsZero() && (found == nil || s.workBefore(t).After(found.workBefore(t))) {
			found = s
		}
	}
	return found
}

// workBefore returns when the latest run before t started. It is zero if there is
// none, or if the session had ended by then.
func (s *session) workBefore(t time.Time) time.Time {
	if s.Ended && t.After(s.Seen) {
		return time.Time{}
	}
	return s.runAt(t).Started
}
