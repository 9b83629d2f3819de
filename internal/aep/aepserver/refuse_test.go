package aepserver

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

func TestNoisySourceDoesNotHideOtherRefusals(t *testing.T) {
	var log strings.Builder
	s := &Surface{refusalLines: newRefusalLimits()}
	s.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	refuse := func(source string, second int64) {
		s.logRefusal(&auth.Grant{AllFleets: true}, sender{source: source}, "http", netip.Addr{}, time.Unix(second, 0), "invalid")
	}
	for range 100 {
		refuse("noisy", 0)
	}
	refuse("quiet", 0)
	refuse("noisy", 10)
	for text, want := range map[string]int{"source=noisy": 6, "source=quiet": 1, "lines_left_out=95": 1} {
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("%d lines with %s, want %d", got, text, want)
		}
	}
}
