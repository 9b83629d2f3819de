package keeper_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// list returns the records of all pages.
func (n *node) list(who, query string) (all []aep.Approval) {
	n.t.Helper()
	for next := ""; ; {
		var page aep.ApprovalPage
		r := read(n.send(who, "GET /questions?page="+next+"&"+query, ""))
		if err := json.Unmarshal([]byte(r.Body), &page); err != nil {
			n.t.Fatalf("%s: %s %s", query, r.Status, r.Body)
		}
		all = append(all, page.Questions...)
		if !page.More {
			return all
		}
		next = page.Next
	}
}

func (n *node) wantListed(who, query, want string) {
	n.t.Helper()
	var keys []string
	for _, a := range n.list(who, query+"&limit=2") {
		keys = append(keys, a.Key)
	}
	slices.Sort(keys)
	wantEqual(n.t, who+" lists "+query, strings.Join(keys, " "), want)
}

// Covers R5050.
func TestAListSaysWhoEndedAQuestionAndWhen(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		asked := time.Now()
		stopped, denied := n.allowed("stopped", from("ada")), n.open("denied")
		n.allowed("withdrawn")
		n.allowed("handed", from("ada"))
		n.open("expired", brief)
		n.pass(time.Minute)
		n.command("bob", stop(stopped), "accepted")
		n.command("bob", deny(denied), "accepted")
		n.withdraw("ci", "withdrawn")
		n.want("handed", "open", from("bob"))
		for key, want := range map[string]string{
			"stopped":   `withdrawn [ada] "ada" true "bob" 1m0s`,
			"withdrawn": `withdrawn [] "ada" false "" 1m0s`,
			"denied":    `denied [] "bob" false "bob" 1m0s`,
			"expired":   `expired [] "" false "" 10s`,
		} {
			a := n.list("viewer", "key="+key)[0]
			wantEqual(t, key, fmt.Sprintf("%s %v %q %t %q %v", a.State, a.From, a.By, a.Stopped, a.EndedBy, a.EndedAt.Sub(asked)), want)
		}
		a := n.list("viewer", "state=open")[0]
		p := a.Earlier[0]
		got := fmt.Sprintln(a.From, a.By == "", a.EndedAt.IsZero(), a.AskedAt.Sub(asked), a.Rounds, p.Why, p.By, p.AnsweredAt.Sub(asked), p.EndedAt.Sub(asked))
		wantEqual(t, "handed", got, "[bob] true true 0s 2 set-aside ada 0s 1m0s\n")
		wantEqual(t, "the default timeout", a.ExpiresAt.Sub(asked), 14*24*time.Hour)
	})
}

// Covers R5050, R5051.
func TestAListSelectsOnlyByWhatItsReaderSees(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.load(false, map[string]string{"viewer": grants["viewer"] + "\nfilter = { type = 'attention.requested' }"})
		n.allowed("a", from("ada"))
		b := n.open("b")
		n.pass(24 * time.Hour)
		n.allowed("c")
		n.open("d", object{"session": "other"})
		n.wantAs("red", "e", "open")
		n.pass(time.Hour)
		n.want("a", "open", from("bob"))
		n.command("bob", stop(b), "accepted")
		ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
		for query, want := range map[string]string{
			"asked_since=" + ago(time.Hour): "c d", "asked_before=" + ago(time.Hour): "a b", "asked_since=" + ago(time.Minute): "",
			"asked_since=" + ago(48*time.Hour) + "&since=" + ago(time.Minute): "a b",
			"by=ada": "a c", "by=bob": "b", "by=phone": "", "by=ada&state=answered": "c",
			"session=job": "a b c", "session=job&since=" + ago(time.Minute): "a b", "session=job&state=open": "a", "session=none": "",
			"key=d": "d", "key=d&session=other": "d", "key=d&session=job": "", "key=e": "",
		} {
			n.wantListed("ada", query, want)
			n.wantListed("phone", query, want)
		}
		n.wantListed("plain", "session=job", "a b c e")
		n.wantListed("viewer", "session=job", "a b c")
		n.wantListed("viewer", "by=ada", "")
		n.wantListed("viewer", "by=bob", "")
		wantNone(t, n.get("viewer", "/questions"), `"by"`, `"ended_by"`, `"answered_at"`)

		wantParts(t, n.get("ada", "/questions?key=x&since=1h&by=y"), `"selected":["key","by"]`)
		wantNone(t, n.get("ada", "/questions"), "selected")
		for _, query := range []string{"by=", "key=", "session=", "asked_since=", "asked_before=soon", "asked_sinse=1d", "by=a&by=b"} {
			wantEqual(t, query, read(n.send("ada", "GET /questions?"+query, "")).Status, "400")
		}
	})
}

// Covers R5050.
func TestAListOfASessionReadsEachRecordOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		var keys []string
		for i := range 40 {
			keys = append(keys, fmt.Sprintf("k%02d", i))
			n.open(keys[i])
		}
		n.pass(time.Minute)
		n.file.revisits.Store(true)
		before := n.file.reads.Load()
		n.wantListed("ada", "session=job", strings.Join(keys, " "))
		wantEqual(t, "reads of single records", n.file.reads.Load()-before, 0)
		n.wantListed("ada", "state=open", strings.Join(keys, " "))
		wantEqual(t, "open records in one page", len(n.list("ada", "state=open")), len(keys))
	})
}

// Covers R5002, R5050.
func TestASlowStartAcknowledgesOnlyWhatItLists(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.open("old")
		n = n.restart(&file{loadTime: history.DefaultWait * 3 / 2})
		n.want("old", "open")
		early, list := n.send("ci", "POST /questions", bodyOf("early")), n.send("ada", "GET /questions?state=open", "")
		n.pass(history.DefaultWait)
		wantEqual(t, "a new key that has waited too long", read(early).Status, "503")
		wantEqual(t, "a list that would be incomplete", read(list).Status, "503")

		late := n.send("ci", "POST /questions", bodyOf("late"))
		n.pass(history.DefaultWait)
		wantEqual(t, "a new key that has waited for the index", read(late).String(), "open")
		n.wantListed("ada", "state=open", "late old")
		n.want("early", "open")
		n.wantListed("ada", "state=open", "early late old")
	})
}
