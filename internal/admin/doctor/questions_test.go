package doctor

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R5053.
func TestKeptQuestionsThatFillTheirBudgetAreNamed(t *testing.T) {
	t.Parallel()
	r := testrelay.SpawnKilled(t, "SLUICE_HISTORY=64MiB", "SLUICE_HISTORY_SYNC=off", "SLUICE_QUESTIONS=1MiB",
		"AEP_TOKEN=secret", "SLUICE_SURFACES=aep", "SLUICE_DATA="+t.TempDir())
	c, err := client.New(r.Addr, "secret")
	if err != nil {
		t.Fatal(err)
	}
	d := newDoctor(t, c)
	ask := func(key int) (status int) {
		body := fmt.Sprintf(`{"session":"s","key":"k%d","agent":"a","taker":"t","data":{"kind":"input","prompt":%q}}`, key, strings.Repeat("x", 30_000))
		request, err := c.Request(t.Context(), http.MethodPost, "/questions", nil, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		a, err := d.do(request)
		if err != nil {
			t.Fatal(err)
		}
		return a.status
	}
	o := Options{Admin: "http://" + r.Admin}
	ask(0)
	want(t, examineClient(t, c, o), "questions", OK, "open: 1,", "4% of 1MiB")
	for key := 1; ask(key) != http.StatusConflict; key++ {
		if key > 100 {
			t.Fatal("no key was refused")
		}
	}
	want(t, examineClient(t, c, o), "questions", Warn, "refused: 1", "raise SLUICE_QUESTIONS")
}

func TestQuestionsVerdicts(t *testing.T) {
	f := func(metrics string, verdict Verdict) {
		t.Helper()
		d := &doctor{metrics: readMetrics(metrics)}
		if got := d.checkQuestions(t.Context()); got.verdict != verdict {
			t.Errorf("%q: %+v, want %v", metrics, got, verdict)
		}
	}
	const used = "sluice_kept_limit_bytes 1000\nsluice_kept_bytes "
	f("", OK)
	f(used+"799", OK)
	f(used+"800", Warn)
	f(used+"0\nsluice_kept_refused_total 1", Warn)
}
