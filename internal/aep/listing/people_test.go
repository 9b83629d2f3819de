package listing_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// questionsOf returns a question in each of the sessions PERSON0 and so on.
func questionsOf(person string, n, promptBytes int) (events []string) {
	text := aeptest.Typed(0, "attention.requested", fmt.Sprintf(`,"sluiceperson":%q,"data":{"prompt":%q}`, person, strings.Repeat("x", promptBytes)))
	for i := range n {
		events = append(events, aeptest.OfSession(fmt.Sprint(person, i), text))
	}
	return events
}

// Covers R1864.
func TestPeopleShareTheListOfSessions(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	for _, text := range append(questionsOf("alice", 2, 1), questionsOf("bob", 300, 1)...) {
		r.Post(text)
	}
	body := r.Get("/sessions?limit=101", `"more":true`)
	aeptest.WantInOrder(t, body, `"bob299"`, `"bob201"`, `"alice1"`, `"alice0"`)
	if strings.Contains(body, `"bob200"`) {
		t.Error("more than the limit are listed")
	}
	if strings.Contains(r.Get("/sessions?limit=100", `"bob200"`), "alice") {
		t.Error("a short list must have the latest sessions")
	}
}
