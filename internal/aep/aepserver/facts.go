package aepserver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// factEvents is how many of a session's last events are searched for its facts.
const factEvents = 64

// facts say whose session it is and what it works on (R847). They are read from
// the last events when a list is made, so they cost ingest nothing.
type facts struct{ project, host, person, run string }

// learnFrom takes the facts from a session's entries, which are in order.
func (d *digest) learnFrom(entries []*stream.Entry) {
	for _, e := range slices.Backward(entries[max(len(entries)-factEvents, 0):]) {
		if d.learn(eventOf(e)); d.project != "" && (d.run != "" || len(d.openRuns) == 0) {
			return
		}
	}
}

// learn fills in the facts that are still missing. ev may be nil.
func (d *digest) learn(ev *aep.Event) {
	if ev == nil {
		return
	}
	d.project, d.person = cmp.Or(d.project, attribute(ev, aep.AttrProject)), cmp.Or(d.person, attribute(ev, aep.AttrPerson))
	if d.host == "" {
		d.host = aep.SourceHost(ev.Source())
	}
	if d.run == "" && len(d.openRuns) > 0 {
		if key, ok := runKey(ev); ok && slices.Contains(d.openRuns, key) {
			d.run = attribute(ev, "run")
		}
	}
}

func attribute(ev *aep.Event, name string) string {
	v, _ := ev.Lookup(name)
	return string(v.AppendString(nil))
}

// appendMembers appends the facts that are known, each after a comma.
func (f facts) appendMembers(b []byte) []byte {
	if len(f.run) > maxListedAgentBytes { // a part of it would name no run
		f.run = ""
	}
	for _, m := range [...][2]string{{"project", f.project}, {"host", f.host}, {"person", f.person}, {"run", f.run}} {
		if m[1] != "" {
			b = append(append(append(b, `,"`...), m[0]...), `":`...)
			b = jsontext.AppendQuoted(b, strings.ToValidUTF8(termsafe.Truncate(m[1], maxListedAgentBytes, "..."), "?"))
		}
	}
	return b
}
