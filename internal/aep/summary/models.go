package summary

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// runModel is the model that a run's start has named. Runs of one session may overlap, and have
// different models.
type runModel struct {
	key   uint64 // from runKey
	model string
}

// modelOf returns the model that a start or an event with usage names, or "". used is from
// usageOf. It needs no lock.
func modelOf(ev *aep.Event, used aep.Usage) string {
	if used == (aep.Usage{}) && ev.Type() != "session.started" && ev.Type() != "run.started" {
		return ""
	}
	if !bytes.Contains(ev.Text(), []byte(".model")) { // a byte search is much faster than the two JSON lookups
		return ""
	}
	if model := ev.DataString("gen_ai.request.model"); model != "" {
		return model
	}
	return ev.DataString("gen_ai.response.model")
}

// learnModel notes the model that a new event names, from modelOf, and returns the one for which
// its usage counts (R2301). latest says that all earlier events had a lower position. The
// position of the session's model is not stored, so a late event does not replace it.
func (st *sessionState) learnModel(ev *aep.Event, used aep.Usage, named string, latest bool) string {
	if ev.Type() == "run.started" {
		st.noteRunModel(ev, named)
		if used == (aep.Usage{}) {
			return ""
		}
	}
	if named != "" && named != st.model && (latest || st.model == "") {
		st.model = usage.KeptName(named)
	}
	if used == (aep.Usage{}) {
		return ""
	}
	ofRun := st.ledger.takeModel(ev)
	if ofRun.model != "" {
		st.ledger.models = append(st.ledger.models, ofRun) // so a long run outlasts many short ones
	}
	return cmp.Or(named, ofRun.model, st.model)
}

// noteRunModel replaces the model of an earlier run with the same name.
func (st *sessionState) noteRunModel(start *aep.Event, model string) {
	st.ledger.takeModel(start)
	if model == "" || st.origin.reports { // whose stored summary has no room: see describeRunModel
		return
	}
	key, ok := runKey(start)
	if !ok {
		return
	}
	if st.ledger == nil {
		st.ledger = new(ledger)
	}
	l := st.ledger
	if len(l.models) == maxCountedRuns {
		l.models = slices.Delete(l.models, 0, 1)
	}
	l.models = append(l.models, runModel{key, usage.KeptName(model)})
}

// takeModel removes and returns the model of an event's run, if it has one. l may be nil.
func (l *ledger) takeModel(ev *aep.Event) (taken runModel) {
	if l == nil || len(l.models) == 0 {
		return taken
	}
	key, ok := runKey(ev)
	if i := slices.IndexFunc(l.models, func(r runModel) bool { return r.key == key }); ok && i >= 0 {
		taken = l.models[i]
		l.models = slices.Delete(l.models, i, i+1)
	}
	return taken
}
