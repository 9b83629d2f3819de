package netloop

import (
	"slices"
	"testing"
)

func TestDeprecatedNamesForward(t *testing.T) {
	s := serve(t, Config{Doors: []Door{{Addrs: []string{"127.0.0.1:0"}}}}, echo)
	if got := s.DoorAddrs(0); len(got) != 1 || !slices.Equal(got, s.GroupAddrs(0)) {
		t.Errorf("DoorAddrs is %v, want %v", got, s.GroupAddrs(0))
	}
}
