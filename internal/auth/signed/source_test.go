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

// settle waits for the fetch in progress, if there is one.
func settle(i *Issuer, now time.Time) {
	if fetched := i.source.refresh(now, time.Hour); fetched != nil {
		<-fetched
	}
}

// Covers R911.
func TestKeyReplacedUnderTheSameID(t *testing.T) {
	old, next := testKey("a"), testKey("b")
	next.KeyID = old.KeyID
	var fetches atomic.Int32
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		k := next
		if fetches.Add(1) == 1 {
			k = old
		}
		_, _ = io.WriteString(w, keySet(k))
	}))
	defer provider.Close()
	s := trust(IssuerSpec{Keys: provider.URL})
	f := func(token string, now time.Time, want error, wantFetches int32) *Token {
		t.Helper()
		_, _ = s.Verify(token, now)
		settle(s[DefaultName][0], now)
		verified, err := s.Verify(token, now)
		if !errors.Is(err, want) || fetches.Load() != wantFetches {
			t.Fatalf("%v after %d fetches, want %v after %d", err, fetches.Load(), want, wantFetches)
		}
		return verified
	}
	first := f(sign(old, ""), epoch, nil, 1)
	f(sign(next, `"iat":1001`), epoch.Add(retryInterval-1), errSignature, 1)
	f(sign(next, ""), epoch.Add(retryInterval), nil, 2)
	f(sign(old, ""), epoch.Add(retryInterval), errSignature, 2)
	if !s.Ended(first) {
		t.Error("a token outlived its key")
	}
}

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
	f := func(id, changes, want string, wantFetches int32) *Token {
		t.Helper()
		text := sign(testKey(id), changes)
		_, _ = s.Verify(text, now)
		settle(s[DefaultName][0], now)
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
	if changes := s.Poll(now); len(changes) != 1 || changes[0].Keys != 2 || changes[0].Err == nil {
		t.Errorf("during the outage: %v", changes)
	}
	settle(s[DefaultName][0], now)
	if changed := len(s.Poll(now)) == 1; !changed || !s.Ended(old) || s.Ended(kept) {
		t.Errorf("after removing a key: changed %v, ended %v and %v", changed, s.Ended(old), s.Ended(kept))
	}
	spec.May = []string{"publish"}
	if !s.Replace([]*Issuer{must(NewIssuer(spec, ""))}).Ended(kept) || !s.Replace(nil).Ended(kept) {
		t.Error("a token outlived its issuer's settings")
	}
}
