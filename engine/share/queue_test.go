package share

import "testing"

func popAll(q *Queue[string]) (order string) {
	for q.Len() > 0 {
		order += q.Pop()
	}
	return order
}

func TestFlowsTakeTurnsByCost(t *testing.T) {
	var q Queue[string]
	var heavy, light Flow
	for _, item := range []string{"A", "B"} {
		q.Push(&heavy, 3, item)
	}
	for _, item := range []string{"a", "b", "c", "d", "e", "f"} {
		q.Push(&light, 1, item)
	}
	if got := popAll(&q); got != "abAcdeBf" {
		t.Errorf("the order is %s", got)
	}
}

func TestAnIdleFlowGoesFirstButHasNoCredit(t *testing.T) {
	var q Queue[string]
	var busy, idle Flow
	q.Push(&busy, 100, "")
	q.Pop()
	q.Charge(&busy, 2)
	q.Push(&busy, 1, "B")
	for range 4 {
		q.Push(&idle, 1, "i")
	}
	if got := popAll(&q); got != "iiBii" {
		t.Errorf("the order is %s", got)
	}
}
