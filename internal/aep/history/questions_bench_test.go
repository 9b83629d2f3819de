package history

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// BenchmarkPromoteQuestions has the queue of 200 saturated fleets, in which every 200th event
// is a question.
func BenchmarkPromoteQuestions(b *testing.B) {
	const fleets, sessions, runs, runLength = 200, 100, 2000, 8
	for _, senders := range []int{1, 4, sessions} {
		b.Run(fmt.Sprint("senders=", senders), func(b *testing.B) {
			random := rand.New(rand.NewPCG(1, 2))
			var waiting []*waiter
			for range runs {
				fleet := fmt.Sprint(random.IntN(fleets))
				sender := random.IntN(senders)
				for range runLength {
					session := fmt.Sprint(sender, "/", random.IntN(sessions/senders))
					from := Origin{Sender: sender, Awaited: random.IntN(200) == 0}
					waiting = append(waiting, &waiter{Origin: from, fleet: fleet, records: []Record{{Session: session}}, bytes: 450})
				}
			}
			queue := make([]*waiter, len(waiting))
			for b.Loop() {
				copy(queue, waiting)
				promoteQuestions(queue, commitSize{})
			}
		})
	}
}
