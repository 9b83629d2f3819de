package fanout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
)

// R1003: only one of several loops with subscribers rests, after a long pass for consumers without a
// delay, and if it has more to write.
func TestWhoRests(t *testing.T) {
	const (
		slowly = "turn budget=1 n=200\n" // each write takes a whole turn
		first  = "append s1 0:1 sev=error\n"
		second = "append s1 0:2\n"
		busy   = first + "turn budget=1 n=2\n" + second + slowly
	)
	f := func(name string, loops, delay int, steps, want string) {
		t.Run(name, func(t *testing.T) {
			script(t, simloop.NewDriver(), fmt.Sprintf(`loops 2
				limits look=1
				log entries=64
				socket c1..c41
				socket c42 loop=%d
				subscribe c42 filter=session:s3 noack
				subscribe c1..c40 filter=session:s1 delay=%d noack
				subscribe c41 filter=session:s2 noack
				drain
				%s
				expect %s`, loops-1, delay, steps, want))
		})
	}
	const one, both = "c1 [s1 0:1]", "c1 [s1 0:1] [s1 0:2]"
	f("busy", 2, 0, busy, one)
	f("for at most 20 ms", 2, 0, busy+"advance 22ms\ndrain", both)
	f("one loop has subscribers", 1, 0, busy, both)
	f("quiet", 2, 0, first+slowly+second+"drain", both)
	f("with a delay", 2, 1, busy, both)
	f("short pass", 2, 0, first+"turn budget=30\n"+second+"turn budget=30 n=9", both)
	f("not while matching waits", 2, 0, busy+"append s1 0:3 n=20\nturn\nappend s2 0:1 sev=error\nturn budget=1000", "c41 [s2 0:1]")
}

// A pass ends although one of its batches has lost its last member. Otherwise it
// would last until the next event.
func TestPassEndsWithoutADroppedBatch(t *testing.T) {
	d := simloop.NewDriver()
	script(t, d, `limits look=1
		socket c1..c7
		subscribe c1..c6 filter=session:s1
		subscribe c7 filter=session:s2
		drain
		append s1 0:1
		append s2 0:1
		turn budget=3
		close c7
		drain
		advance 1h
		append s1 0:2
		drain`)
	if took := d.Engine().Sets[0].PassDurations().Sum; took >= time.Second {
		t.Errorf("passes took %v", took)
	}
}
