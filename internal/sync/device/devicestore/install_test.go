package devicestore

import (
	"strings"
	"testing"
)

func TestRenewedIDReachesOtherProcesses(t *testing.T) {
	s := fresh(t)
	other := reopen(t, s)
	wantErr(t, "renew", s.write((*tx).renewID), nil)
	id := must(s.state())(t).device
	if hlc := put(t, other, "a", "1").HLC; !strings.HasPrefix(id, "dev-a-") || !strings.HasSuffix(hlc, id) {
		t.Errorf("event %s of installation %s", hlc, id)
	}
	if name := reopen(t, s).Device(); name != "dev-a" {
		t.Errorf("the name is now %s", name)
	}
}
