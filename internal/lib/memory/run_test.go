package memory

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGuardKeepsItsIntervalWithAndWithoutConnections(t *testing.T) {
	for _, hasConns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			looks := 0
			g := NewGuard(Plan{Limit: 1 << 30, Room: 1 << 29}, 0, func() Use { return Use{} }, Actions{
				Tick:     func() { looks++ },
				HasConns: func() bool { return hasConns },
			})
			stop := make(chan struct{})
			time.AfterFunc(10*maxInterval+time.Millisecond, func() { close(stop) })
			g.Run(stop)
			if looks != 11 {
				t.Errorf("with connections %v: %d looks, want one at the start and ten more", hasConns, looks)
			}
		})
	}
}
