package listing

import (
	"iter"

	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// latestCount is the largest page size at which a list simply returns the most recent sessions, as
// a client that asks for a few expects. A larger page is shared equally among the people who have
// sessions.
const latestCount = 100

// personSessions has a person's sessions, as indexes into a list.
type personSessions []int

// byTurns yields the indexes of the matching sessions in round-robin order by person: each person's
// first session, then each person's second, and so on (R1864). For a page size of up to
// latestCount, it keeps the list's order instead. It calls matches lazily, only for the sessions
// that it reaches.
func (r *lister) byTurns(list []listed, matches func(i int) bool) iter.Seq[int] {
	return func(yield func(int) bool) {
		for people := r.byPerson(list); len(people) > 0; {
			left := people[:0]
			for _, sessions := range people {
				for len(sessions) > 0 && !matches(sessions[0]) {
					sessions = sessions[1:]
				}
				if len(sessions) == 0 {
					continue
				}
				if !yield(sessions[0]) {
					return
				}
				left = append(left, sessions[1:])
			}
			people = left
		}
	}
}

// byPerson groups a list's sessions by person. People are in the order of their first session,
// and each person's sessions keep the list's order.
func (r *lister) byPerson(list []listed) (people []personSessions) {
	type person struct {
		fleet *hub.Fleet
		name  string
	}
	places := map[person]int{}
	for i, l := range list {
		var p person
		if r.Count > latestCount {
			p = person{l.fleet, l.fleet.Summaries.PersonOf(l.Name, r.Filter)}
		}
		place, known := places[p]
		if !known {
			place = len(people)
			places[p] = place
			people = append(people, nil)
		}
		people[place] = append(people[place], i)
	}
	return people
}
