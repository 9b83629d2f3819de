package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// askExample returns the block under a heading of the manual's page about ask.
func askExample(t *testing.T, heading string) string {
	for _, e := range manual.Examples(manual.Page(t, "reference/ask.md")) {
		if strings.HasSuffix(e.Heading, heading) {
			return e.Text
		}
	}
	t.Fatalf("no example under %q", heading)
	return ""
}

// startIn runs a program in dir, with sluice on its PATH and only the given variables.
func (w *askWorld) startIn(dir string, variables []string, name string, args ...string) *asking {
	bin := w.t.TempDir()
	fixture.NoError(w.t, os.Symlink(cmdtest.Binary(w.t), filepath.Join(bin, "sluice")))
	cmd := exec.CommandContext(cmdtest.Context(w.t), name, args...)
	cmd.Dir, cmd.WaitDelay = dir, time.Second
	cmd.Env = append(variables, cmdtest.AsProgram, "HOME="+w.t.TempDir(), "PATH="+bin+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	started := w.start(cmd)
	// A child that is left over may write to dir while it is removed.
	w.t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	return started
}

// R2254, R2255
func TestAskInACIJob(t *testing.T) {
	for _, program := range []string{"bash", "curl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	// A change of the issuer's key ends the first token. Its expiry would make the test depend on time.
	newToken := func() (token string, key []byte) {
		private, public, err := signed.GenerateKey()
		fixture.NoError(t, err)
		signer, err := signed.NewSigner(private)
		fixture.NoError(t, err)
		token, err = signer.Sign(signed.Claims{
			Issuer: "https://ci.sluice.test", Subject: "repo:acme@123456/app@456789:ref:refs/heads/main", Audience: []string{"sluice"}, Expires: time.Now().Add(time.Hour),
		})
		fixture.NoError(t, err)
		return token, public
	}
	first, firstKey := newToken()
	second, secondKey := newToken()
	keyFile := cmdtest.File(t, "key.pub", string(firstKey))
	w := newAskWorld(t, fmt.Sprintf(
		"[[issuer]]\nissuer = 'https://ci.sluice.test'\nkeys = '%s'\nfleet = 'blue'\nmay = ['publish']\nsubjects = ['repo:acme@123456/*']\n", keyFile,
	))
	var asked atomic.Bool
	issuer := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		token := first
		if asked.Load() {
			token = second
		}
		if r.FormValue("audience") != w.ada.URL || r.Header.Get("Authorization") != "Bearer runner" {
			t.Errorf("request for a token: %v", r.URL)
		}
		_ = json.NewEncoder(out).Encode(map[string]string{"value": token}) // the job may have ended
	}))
	defer issuer.Close()

	dir := t.TempDir()
	fixture.NoError(t, os.WriteFile(filepath.Join(dir, "deploy"), []byte("#!/bin/sh\necho deployed\n"), 0o700))
	_, script, _ := strings.Cut(askExample(t, "A CI job"), "run: |\n")
	job := w.startIn(dir, []string{
		"SLUICE_URL=" + w.ada.URL, "RUNNER_TEMP=" + dir, "GITHUB_WORKFLOW=release", "GITHUB_SHA=abc",
		"ACTIONS_ID_TOKEN_REQUEST_URL=" + issuer.URL + "/?v=2", "ACTIONS_ID_TOKEN_REQUEST_TOKEN=runner",
	}, "bash", "-ec", strings.Replace(script, "sleep 60", "sleep 0.2", 1))
	w.question()
	asked.Store(true)
	poll.Until(t, "the second token", func() bool {
		text, _ := os.ReadFile(filepath.Join(dir, "token"))
		return strings.TrimSpace(string(text)) == second
	})
	w.relay.Stop()
	fixture.NoError(t, os.WriteFile(keyFile, secondKey, 0o600))
	w.relay = cmdtest.Serve(t, w.settings...)
	w.respond(w.question(), 0, "--option", "allow")
	job.exits(t, 0, "Allowed by ada\ndeployed")
}
