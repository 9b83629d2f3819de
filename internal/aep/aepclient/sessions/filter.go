package sessions

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Filter holds the accepted values of some of aep.RowAttributes.
type Filter map[string][]string

func (f Filter) matches(s Session) bool {
	for i, value := range (aep.RowValues{s.State, s.Agent, s.Project, s.Host, s.Person}) {
		if accepted, ok := f[aep.RowAttributes[i]]; ok && !slices.Contains(accepted, value) {
			return false
		}
	}
	return true
}

// Select returns a list of the first sessions that match, at most limit.
func (l List) Select(f Filter, limit int) List {
	if l.Sessions = l.where(f.matches); len(l.Sessions) > limit {
		l.Sessions, l.More = l.Sessions[:limit], true
	}
	return l
}
