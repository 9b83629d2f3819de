package keeper_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/keeper"
)

// Covers R5024.
func TestAFleetsLiveQuestionsAreLimited(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("a")
		q := n.open("b")
		n = n.restart(&file{})
		n.Keeper.SetLimits(2, keeper.Config{BudgetBytes: 1 << 30, Retention: time.Hour})
		wantParts(t, n.want("c", "409").Body, "2 live")
		n.wantAs("red", "c", "open")
		n.command("ada", allow(q), "accepted")
		n.want("a", "allow by ada")
		n.want("c", "open")
		wantEqual(t, "refused keys", n.Keeper.Stats().RefusedKeys, 1)
	})
}

// Covers R5024.
func TestAQuestionThatIsBeingOpenedTakesOnePlace(t *testing.T) {
	t.Parallel()
	for _, isStored := range []bool{false, true} {
		t.Run(fmt.Sprint("stored: ", isStored), func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				n.Keeper.SetLimits(2, keeper.Config{BudgetBytes: 1 << 30, Retention: time.Hour})
				hook := &n.file.beforeSwap
				if isStored {
					hook = &n.file.afterSwap
				}
				hook.Store(new(func() { time.Sleep(time.Second) }))
				defer time.Sleep(time.Second) // the hook outlasts a failure
				slow := n.send("ci", "POST /questions", bodyOf("a"))
				n.want("b", "open")
				n.want("c", "409")
				wantEqual(t, "the slow call", read(slow).Status, "")
				n.want("a", "open")
				n.pass(time.Second)
				wantEqual(t, "the slow call", read(slow).String(), "open")
				n.want("c", "409")
			})
		})
	}
}

// Covers R5024.
func TestAKeyIsNotRefusedForItsOwnPlace(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.Keeper.SetLimits(1, keeper.Config{BudgetBytes: 1 << 30, Retention: time.Hour})
		n.file.afterRead.Store(new(func() { time.Sleep(time.Second) }))
		slow := n.send("ci", "POST /questions", bodyOf("a"))
		n.want("a", "open")
		n.pass(time.Second)
		wantEqual(t, "the slow call", read(slow).String(), "open")
		n.want("b", "409")
	})
}

// Covers R5024.
func TestTheBudgetRefusesNewKeysOfTheLargestFleetFirst(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.Keeper.SetLimits(100, keeper.Config{BudgetBytes: 100 << 10, Retention: time.Hour})
		fill := func(who string) (count int) {
			for ; n.ask(who, fmt.Sprint(who, count)).State == keeper.Open; count++ {
				n.pass(300 * time.Millisecond)
			}
			return count
		}
		wantEqual(t, "keys of the first fleet", fill("ci"), 9)
		wantEqual(t, "keys of the second", fill("red"), 4)
		wantParts(t, n.want("new", "409").Body, keeper.EnvBudget)
		n.command("ada", allow(n.events("ci0")[1]), "accepted")
		n.want("ci0", "allow by ada")

		n.Keeper.SetLimits(100, keeper.Config{BudgetBytes: 60 << 10, Retention: time.Hour})
		wantEqual(t, "keys of a third, at twice the budget", fill("plain"), 0)
	})
}

// Covers R5024.
func TestOnlyANewKeyCountsAgainstTheRate(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.load(false, map[string]string{"ci": grants["ci"] + "\nevents_per_second = 1"})
		for i := 0; n.ask("ci", fmt.Sprint("k", i)).Status != "429"; i++ {
			if i == 100 {
				t.Fatal("no key is refused")
			}
		}
		n.want("k0", "open")
	})
}

// Covers R5011.
func TestAFleetsCallsAreBounded(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k")
		release := make(chan struct{})
		for range keeper.MaxFleetCalls {
			n.Keeper.Go("blue", func(context.Context) { <-release })
		}
		n.want("k", "429")
		n.command("ada", allow(q), "limit-exceeded")
		n.wantAs("red", "k", "open")
		close(release)
		n.Elapse(0)
		n.want("k", "open")
	})
}

// Covers R5025.
func TestAKeyStaysUntilItsExpiryAndTheRetentionHavePassed(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.open("default")
		wantEqual(t, "default", time.Until(n.stored()[0].Until), (14+190)*24*time.Hour)
		n.Keeper.SetLimits(100, keeper.Config{BudgetBytes: 1 << 30, Retention: time.Hour})
		first := n.allowed("k", object{"timeout_ms": 3600_000})
		n.want("k", "allow by ada")
		n.pass(2*time.Hour - time.Second)
		n.want("k", "taken")
		n.pass(5 * time.Minute)
		n.want("k", "open")
		wantParts(t, n.row(first), `"state":"waiting"`)
		n.command("ada", allow(first), "question-closed")
	})
}

// The earlier question's summary is still there, and had another owner.
//
// Covers R5013, R5025.
func TestAKeyThatIsNewAgainGetsARowOfItsOwn(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.load(true, nil)
		n.Keeper.SetLimits(100, keeper.Config{BudgetBytes: 1 << 30, Retention: time.Minute})
		for _, c := range []struct{ asker, owner string }{{"ada/adapter", "ada"}, {"bob/adapter", "bob"}, {"ci", ""}, {"ada/adapter", "ada"}} {
			q := event{Session: n.wantAs(c.asker, "k", "open", object{"timeout_ms": 60_000}).Session}
			for range 2 {
				var row struct {
					State, Owner string
					Open         int `json:"open_questions"`
				}
				n.check(json.Unmarshal([]byte(n.row(q)), &row))
				wantEqual(t, "the row for "+c.asker, fmt.Sprint(row), fmt.Sprintf("{waiting %s 1}", c.owner))
				n = n.restart(&file{})
				n.load(true, nil)
				n.Keeper.SetLimits(100, keeper.Config{BudgetBytes: 1 << 30, Retention: time.Minute})
			}
			n.pass(10 * time.Minute)
		}
	})
}
