//go:build linux

package load

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

func TestProbesDoNotWaitForEachOther(t *testing.T) {
	var probes atomic.Int32
	second := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if probes.Add(1) == 2 {
			close(second)
		}
		<-second
	}))
	defer s.Close()
	p := StartProber(s.Listener.Addr().String(), nil, "/healthz", 10*time.Millisecond, testTimeout)
	<-second
	if out := p.Stop(); out.Failed != 0 {
		t.Errorf("%d probes failed: %v", out.Failed, out.Err)
	}
}
