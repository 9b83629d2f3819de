package summary

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R3320.
func TestARerunSupersedesItsOwnQuestion(t *testing.T) {
	start := func(source string, epoch int) string {
		text := eventText(0, "session.started", fmt.Sprintf(`,"epoch":%d`, epoch))
		return strings.Replace(text, `"source":"x"`, fmt.Sprintf(`"source":%q`, source), 1)
	}
	f := func(name string, want bool, events ...string) {
		t.Helper()
		r := newTableRig(t)
		r.write(start("x", 1))
		for _, text := range events {
			r.write(text)
		}
		for _, r := range []tableRig{r, r.restarted(), r.restarted().restarted()} {
			r.SetClaimed("s", true)
			row, _ := r.Row("s")
			row.SetClaim(Claim{Connected: true})
			got := string(row.AppendFrame(nil, aep.NoCeiling))
			if !row.Waits() || strings.Contains(got, `"stale_questions":1,"stale":["q"],"superseded":["q"]`) != want {
				t.Errorf("%s: want superseded: %t, in %s", name, want, got)
			}
		}
	}
	question, repeat := questionText(1, `,"epoch":1`+deploy), questionText(1, `,"epoch":2`+deploy)
	f("a rerun", true, question, start("x", 2))
	f("a late question", true, start("x", 2), question)
	f("a resend", true, question, start("x", 2), start("x", 1), question)
	f("the same epoch", false, question, start("x", 1))
	f("another source", false, question, start("y", 2))
	f("no start", false, question, eventText(0, "run.started", `,"epoch":2`))
	f("answered elsewhere", false, strings.Replace(question, "control", "oob", 1), start("x", 2))
	f("asked again", false, question, start("x", 2), repeat)
	f("asked again, and another rerun", true, question, start("x", 2), repeat, start("x", 3))

	long := []string{question, start("x", 2)}
	for epoch := 3; epoch < 3*maxReruns; epoch++ {
		answer := eventText(1, "attention.resolved", fmt.Sprintf(`,"epoch":%d,"subject":"other-%[1]d"`, epoch))
		long = append(long, start(fmt.Sprint("worker-", epoch), epoch), answer)
	}
	f("many other sources and answers", true, long...)
}
