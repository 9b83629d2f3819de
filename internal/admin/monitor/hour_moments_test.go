package monitor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/serve"
)

func TestTopUploaderAddsUpAnAddress(t *testing.T) {
	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	got := topUploader([]serve.Upload{{Client: a, Bytes: 4}, {Client: b, Bytes: 3}, {Client: b, Bytes: 3}})
	if want := "about 60%, comes from 192.0.2.2 (connections: 2)"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
