package report

import (
	"strings"
)

// faults says what went wrong in the results of the keys, "" if nothing.
func faults(r *Report, keys []Key) string {
	for _, key := range keys {
		var sum Result
		for i := range r.Results {
			if x := &r.Results[i]; x.Scenario == key.Scenario && x.Target == key.Target {
				sum.addFaults(x)
			}
		}
		if sum.Wrong() > 0 {
			return sum.faultText() + " in " + key.Scenario
		}
	}
	return ""
}

// addFaults adds what went wrong in another result.
func (r *Result) addFaults(o *Result) {
	r.Lost += o.Lost
	r.Repeated += o.Repeated
	r.Disordered += o.Disordered
	r.Foreign += o.Foreign
	r.Corrupt += o.Corrupt
	r.FailedCalls += o.FailedCalls
	r.ConnsLost += o.ConnsLost
}

// faultText names what went wrong.
func (r *Result) faultText() string {
	var parts []string
	for _, f := range faultColumns {
		if n := *f.of(r); n > 0 && f.wrong {
			parts = append(parts, thousands(n)+" "+f.name)
		}
	}
	return strings.Join(parts, ", ")
}

// faultColumn is one kind of fault. wrong means that Wrong counts it.
type faultColumn struct {
	name  string
	wrong bool
	of    func(*Result) *int64
}

// faultColumns has all kinds. Shared, immutable.
var faultColumns = []faultColumn{
	{"lost", true, func(r *Result) *int64 { return &r.Lost }},
	{"repeated", true, func(r *Result) *int64 { return &r.Repeated }},
	{"disordered", true, func(r *Result) *int64 { return &r.Disordered }},
	{"foreign", true, func(r *Result) *int64 { return &r.Foreign }},
	{"corrupt", true, func(r *Result) *int64 { return &r.Corrupt }},
	{"failed calls", true, func(r *Result) *int64 { return &r.FailedCalls }},
	{"connections lost", false, func(r *Result) *int64 { return &r.ConnsLost }},
}
