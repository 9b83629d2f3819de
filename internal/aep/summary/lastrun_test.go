package summary

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R2100, R2101, R2102 and R1107.
func TestRowNamesItsSessionAndItsLastRun(t *testing.T) {
	r := newTableRig(t)
	expect := func(ceiling aep.Ceiling, want map[string]string) {
		t.Helper()
		restarted := newTableRig(t)
		item := r.Item("s")
		item.Name = "s"
		if err := restarted.Load(item); err != nil {
			t.Fatal(err)
		}
		for _, table := range []*Table{r.Table, restarted.Table} {
			d, _ := table.Description("s", new(aep.Filter))
			text := "{" + string(d.Text(nil, ceiling)) + "}"
			var got map[string]json.RawMessage
			if err := json.Unmarshal([]byte(text), &got); err != nil || strings.Contains(text, "private") {
				t.Fatalf("%s: %v", text, err)
			}
			for name, value := range want {
				if string(got[name]) != value {
					t.Errorf("%s is %s, want %s", name, got[name], value)
				}
			}
		}
	}
	write := func(seq int, typ, members string) {
		r.write(strings.Replace(eventText(seq, typ, members), `"time":"t"`, `"time":"2026-01-02T04:04:05.6+01:00","capture":"redacted"`, 1))
	}
	write(0, "session.started", "")
	const when = `"2026-01-02T03:04:05Z"`
	expect(aep.NoCeiling, map[string]string{"started": when, "title": "", "last_run": ""})

	write(1, "run.started", `,"run":"a"`)
	write(4, "run.failed", `,"run":"b","data":{"reason":"rate_limit","error":{"message":"private"}}`)
	expect(aep.NoCeiling, map[string]string{"last_run": ""}) // a is open
	write(2, "run.finished", `,"run":"a","data":{"summary":"private"}`)
	write(5, "session.ended", "")
	write(7, aep.TypeTitled, `,"data":{"title":"Checkout"}`)
	write(6, aep.TypeTitled, `,"data":{"title":"Older"}`)
	failure := `{"outcome":"failed","epoch":0,"seq":4,"time":` + when
	expect(aep.NoCeiling, map[string]string{"state": `"ended"`, "title": `"Checkout"`, "last_run": failure + `,"reason":"rate_limit"}`})
	expect(aep.CeilingAt(aep.LevelMetadata), map[string]string{"title": "", "last_run": failure + `,"reason":"rate_limit"}`})
	expect(aep.CeilingAt(aep.LevelNone), map[string]string{"title": "", "last_run": failure + "}"})
}
