package fleetload

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/load"
)

func TestEachFollowerHasATokenOfHerOwn(t *testing.T) {
	key, _, err := newIssuerKey(filepath.Join(t.TempDir(), "access.toml"))
	if err != nil {
		t.Fatal(err)
	}
	s := share{Server: sluiceSSE, Form: Deployed, Shape: shapeOf(MinConsumers), SigningKey: key, Of: 1}
	members, err := s.members()
	if err != nil {
		t.Fatal(err)
	}
	requests := map[string]bool{}
	for _, m := range members {
		if m.Kind == load.SSE && m.Deflate == load.NoDeflate && !m.Publishes {
			requests[string(m.Request)] = true
		}
	}
	if len(requests) != MinConsumers {
		t.Errorf("%d different requests for a stream, want %d", len(requests), MinConsumers)
	}
}

func TestOnlyTheRelayWithoutADelayHasNone(t *testing.T) {
	for _, form := range []Form{Deployed, Streams} {
		for name, want := range map[string]bool{sluiceDelay: true, sluiceNoDelay: false} {
			s := setup{contestant: form.contestant(name), form: form}
			env := s.spec().Env
			isSet := slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, "SLUICE_DELAY=") })
			m := share{Server: name, Form: form}.member(role{part: followsSession})
			if isAsked := bytes.Contains(m.After, []byte(`"delay"`)); isSet != want || isAsked != want {
				t.Errorf("%s: a delay is set: %v, and asked for: %v", s.label(), isSet, isAsked)
			}
		}
	}
}
