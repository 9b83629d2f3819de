package access

import (
	"cmp"
	"fmt"
	"slices"
)

// question is an open one. No event of the model closes a question.
type question struct {
	first             *event
	conflict, renamed bool
}

// questions are those of one session, oldest first.
type questions []*question

// openQuestions folds the events of a session. The first text under an id stays,
// and another wording or a new person only leaves a mark (R2500, R2502).
func openQuestions(events []*event) (open questions) {
	person := ""
	for _, e := range events {
		isOwned := e.fleet.owners[e.Session] != "" // then its person is the owner
		if next := cmp.Or(e.person, person); next != person && !isOwned {
			person = next
			for _, q := range open {
				q.renamed = true
			}
		}
		if e.Type != "attention.requested" {
			continue
		}
		i := slices.IndexFunc(open, func(q *question) bool { return q.first.ID == e.ID })
		if i < 0 {
			open = append(open, &question{first: e})
		} else if open[i].first.wording() != e.wording() {
			open[i].conflict = true
		}
	}
	return open
}

// wording has the parts of a wording that vary in the model. All questions have the
// same data, so no repeat takes the first one's place (R2501).
func (e *event) wording() [3]string { return [...]string{e.Agent, e.Capture, e.person} }

// shownTo describes the questions as g gets them in a row or a list.
func (open questions) shownTo(g *grant, v view) string {
	var texts, conflicts, renamed []string
	for _, q := range open {
		texts = append(texts, g.shown(v, q.first)...)
		if q.conflict {
			conflicts = append(conflicts, q.first.ID)
		}
		if q.renamed {
			renamed = append(renamed, q.first.ID)
		}
	}
	return describeQuestions(texts, conflicts, renamed)
}

func describeQuestions[T string | message](texts []T, conflicts, renamed []string) string {
	return fmt.Sprintf("%v, conflicts %v, renamed %v", texts, conflicts, renamed)
}
