package serve

import "testing"

// Covers R2796.
func TestShedsTheHalfWithTheLargestBacklogs(t *testing.T) {
	r := newRig(t, feedServer{})
	backlogs := []int{shedBytes - 1, 3 * shedBytes, shedBytes, 0, 2 * shedBytes}
	var conns []*Conn
	for _, n := range backlogs {
		s := r.feed("a", 0)
		c := s.conn()
		c.out.Send(make([]byte, 4*shedBytes))
		s.unacked = n
		conns = append(conns, c)
	}
	for round, want := range []struct{ ended, from int }{{2, 2 * shedBytes}, {1, shedBytes}, {0, shedBytes}} {
		if ended := r.worker.SurveyAndShed().atOnce(); ended != want.ended {
			t.Errorf("round %d ended %d, want %d", round, ended, want.ended)
		}
		for i, c := range conns {
			if gone := c.phase == phaseGone; gone != (backlogs[i] >= want.from) {
				t.Errorf("round %d, backlog %d: gone %v", round, backlogs[i], gone)
			}
		}
	}
	if reasons := r.worker.Disconnects().Reasons(); len(reasons) != 1 || reasons[0].Name != ReasonMemory || reasons[0].Count != 3 {
		t.Errorf("reasons: %+v", reasons)
	}
}
