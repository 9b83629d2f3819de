package platform

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestRunInBackgroundAffectsOnlyTheCaller(t *testing.T) {
	nice := func() int {
		raw, _ := unix.Getpriority(unix.PRIO_PROCESS, unix.Gettid())
		return 20 - raw
	}
	before, inside := nice(), make(chan int)
	go func() {
		RunInBackground()
		inside <- nice()
	}()
	if got := <-inside; got < backgroundNice || nice() != before {
		t.Errorf("nice value is %d inside and %d outside, want at least %d and %d", got, nice(), backgroundNice, before)
	}
}
