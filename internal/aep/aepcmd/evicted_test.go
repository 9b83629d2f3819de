package aepcmd

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Covers R3202, R3203.
func TestSessionsWithoutABufferAreListedAndStopped(t *testing.T) {
	s := newSteering(t, "AEP_MAX_SESSIONS=1")
	s.run("sessions", cmdline.ExitOK, `^SESSION.*\ncd1 .*\nab2 .*\nab1 .*\n$`, "^$")
	s.run("sessions --limit 2", cmdline.ExitOK, `^SESSION.*\ncd1 .*\nab2 .*\n$`, "than the 2 shown")
	s.run("sessions --project shop", cmdline.ExitOK, `^SESSION.*\nab2 .*\nab1 .*\n$`, "^$")
	s.run("control pause --session shop", cmdline.ExitUsage, "^$", "it fits 2 sessions")
	s.run("control respond --session ab1", cmdline.ExitUsage, "^$", "has no open questions")
	s.run(`control pause --yes --filter {"type":"run.started"}`, cmdline.ExitFailed, "^cd1 .*: accepted\n$", "may have been missed: .* 2 sessions")
	s.run(`control cancel --yes --filter {"sluiceproject":"shop"}`, exitRejected, "^ab2 .*\nab1 .*: accepted\n$", "in 1 of 2 sessions")
	s.got("ab1", 1, `"run":"r-ab1"`)
	s.run("control pause --yes --filter {}", exitRejected, "cd1 .*: accepted", "in 1 of 3 sessions")
}

// Covers R3203.
func TestTheHistoryStandsInForALostBuffer(t *testing.T) {
	s := newSteering(t, "AEP_MAX_SESSIONS=1", "SLUICE_HISTORY=64MiB", "SLUICE_DATA="+t.TempDir())
	s.emit("ab1", "delegation.subagent.started", `"subject":"child","team":"red"`)
	s.emit("ab1", "run.finished", `"run":"r-ab1"`)
	s.emit("cd1", "progress.status", `"team":"blue"`)
	s.run(`control cancel --yes --filter {"team":"red"}`, cmdline.ExitOK, "^ab1 .*: accepted\n$", "")
	s.got("ab1", 1, `"run":"r-ab1"`)
}

// Covers R3202.
func TestAClaimIsEnoughToBeSelected(t *testing.T) {
	s := newSteering(t)
	s.run("sessions delete ab1", cmdline.ExitOK, "", "")
	s.run("sessions --json", cmdline.ExitOK, `"session":"ab1",.*"events":0,.*"connected":true`, "^$")
	s.run(`control cancel --yes --filter {"session":"ab1"}`, cmdline.ExitFailed, "its run is not known", "")
	s.run(`control pause --yes --filter {"session":"ab1"}`, cmdline.ExitOK, "^ab1: accepted\n$", "")
}

// Covers R3202.
func TestSessionsBehindAProxyThatRefusesSomeRequests(t *testing.T) {
	s := newSteering(t, "AEP_MAX_SESSIONS=1")
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.addr})
	f := func(allowSince bool, code int, stdout, stderr string) {
		t.Helper()
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if query := r.URL.Query(); r.URL.Path == "/socket" || query.Has("watch") || (query.Has("since") && !allowSince) {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			proxy.ServeHTTP(w, r)
		}))
		defer front.Close()
		s.run("sessions --url "+front.URL, code, stdout, stderr)
	}
	f(true, cmdline.ExitOK, `\ncd1 .*\nab2 .*\nab1 .*\n$`, "^$")
	f(false, cmdline.ExitFailed, `\ncd1 .*\n$`, "may have been missed.*502")
}
