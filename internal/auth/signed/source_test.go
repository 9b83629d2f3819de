package signed

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Covers R613 and R614.
func TestKeysRotateAndSurviveAnOutage(t *testing.T) {
	var body atomic.Value
	var fetches atomic.Int32
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetches.Add(1)
		_, _ = io.WriteString(w, body.Load().(string))
	}))
	defer provider.Close()
	spec, now := IssuerSpec{Keys: provider.URL}, epoch
	s := trust(spec)
	settle := func() {
		if fetched := s[DefaultName].source.refresh(now, time.Hour); fetched != nil {
			<-fetched
		}
	}
	f := func(id, changes, want string, wantFetches int32) *Token {
		t.Helper()
		text := sign(testKey(id), changes)
		_, _ = s.Verify(text, now)
		settle()
		token, err := s.Verify(text, now)
		got := "accepted"
		if _, retry := errors.AsType[*KeysError](err); retry {
			got = "retry"
		} else if err != nil {
			got = "refused"
		}
		if got != want || fetches.Load() != wantFetches {
			t.Fatalf("key %s: %s (%v) after %d fetches", id, got, err, fetches.Load())
		}
		return token
	}
	body.Store(keySet(testKey("a")))
	old := f("a", "", "accepted", 1)
	f("unknown", "", "refused", 1)

	body.Store(keySet(testKey("a"), testKey("b")))
	f("b", `"iat":1001`, "retry", 1)
	now = now.Add(retryInterval)
	kept := f("b", `"iat":1001`, "accepted", 2)

	for i, broken := range []string{"<html>", "{}", keySet() + strings.Repeat(" ", maxKeySetBytes)} {
		body.Store(broken)
		now = now.Add(retryInterval)
		f("unknown", "", "retry", int32(3+i))
		s = s.Replace([]*Issuer{must(NewIssuer(spec, ""))})
		f("a", "", "accepted", int32(3+i))
	}

	body.Store(keySet(testKey("b")))
	now = now.Add(retryInterval)
	if keys, changed, err := s[DefaultName].Poll(now); keys != 2 || !changed || err == nil {
		t.Errorf("during the outage: %d keys, changed %v, %v", keys, changed, err)
	}
	settle()
	if _, changed, _ := s[DefaultName].Poll(now); !changed || !s.Ended(old) || s.Ended(kept) {
		t.Errorf("after removing a key: changed %v, ended %v and %v", changed, s.Ended(old), s.Ended(kept))
	}
	spec.May = []string{"publish"}
	if !s.Replace([]*Issuer{must(NewIssuer(spec, ""))}).Ended(kept) || !s.Replace(nil).Ended(kept) {
		t.Error("a token outlived its issuer's settings")
	}
}
