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
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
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

var frameworks = nodetest.Packages{
	Variable: "SLUICE_CLIENTS", Before: "2027-01-09",
	Names: []string{"@openai/agents@0.20.0", "@langchain/langgraph@1.8.3", "@langchain/core@1.5.7", "@anthropic-ai/claude-agent-sdk@0.3.362", "zod@4.7.4"},
}

// recipePreludes define what each recipe takes from the reader's program. Its tool
// makes the file "acted".
var recipePreludes = map[string]string{
	"OpenAI Agents SDK": `import { Agent, run, tool, Usage } from "@openai/agents";
import { z } from "zod";
const refund = tool({ name: "refund", description: "", parameters: z.object({ order: z.number() }), needsApproval: true, execute: act });
const turns = [
	{ type: "function_call", callId: "c1", name: "refund", arguments: '{"order":7}', status: "completed" },
	{ type: "message", role: "assistant", status: "completed", content: [{ type: "output_text", text: "done" }] },
];
async function getResponse({ input }) { // the API's model only streams, so it merely records
	await fetch(process.env.OPENAI_BASE_URL + "/seen", { method: "POST", body: JSON.stringify(input) });
	return { usage: new Usage(), output: [turns.shift()] };
}
const agent = new Agent({ name: "support", model: { getResponse }, tools: [refund] });`,
	"LangGraph": `import { Annotation, Command, interrupt, MemorySaver, START, StateGraph } from "@langchain/langgraph";
const graph = new StateGraph(Annotation.Root({ order: Annotation() }))
	.addNode("refund", ({ order }) => { if (interrupt("refund " + order).allowed) act(); return {}; })
	.addEdge(START, "refund").compile({ checkpointer: new MemorySaver() });
const input = { order: 7 }, thread = { configurable: { thread_id: "1" } };`,
	"Claude Agent SDK": `import { query } from "@anthropic-ai/claude-agent-sdk";`,
}

func TestAskRecipes(t *testing.T) {
	slow.Only(t)
	modules := frameworks.Modules(t)
	helper := manual.Page(t, "examples/ask.mjs")
	for heading, prelude := range recipePreludes {
		for _, option := range []string{"allow", "deny"} {
			t.Run(heading+"/"+option, func(t *testing.T) {
				w, dir, model := newAskWorld(t, ""), t.TempDir(), new(scriptmodel.Model)
				api := httptest.NewServer(model)
				defer api.Close()
				program := fmt.Sprintf(`import { writeFileSync } from "node:fs";
import { ask } from "./ask.mjs";
const prompt = %q, act = () => writeFileSync("acted", "");
%s
%s`, model.Script(scriptmodel.Ask("touch acted")), prelude, askExample(t, heading))
				fixture.NoError(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
				fixture.NoError(t, os.WriteFile(filepath.Join(dir, "ask.mjs"), []byte(helper), 0o600))
				fixture.NoError(t, os.WriteFile(filepath.Join(dir, "main.mjs"), []byte(program), 0o600))
				agent := w.startIn(dir, append(
					w.as(w.ada.AdapterToken),
					"OPENAI_BASE_URL="+api.URL, "OPENAI_AGENTS_DISABLE_TRACING=1",
					"ANTHROPIC_BASE_URL="+api.URL, "ANTHROPIC_API_KEY=scripted", "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1", "ENABLE_TOOL_SEARCH=false",
				), "node", "main.mjs")
				defer func() { t.Log(agent.stderr.String()) }()

				const reason = "not on a Friday"
				w.respond(w.question(), 0, "--data", fmt.Sprintf(`{"answer":{"option":%q,"text":%q}}`, option, reason))
				fixture.NoError(t, agent.Wait())
				if _, err := os.Stat(filepath.Join(dir, "acted")); (err == nil) != (option == "allow") {
					t.Errorf("the tool's file: %v", err)
				}
				if option == "deny" && heading != "LangGraph" && !model.Saw(reason) {
					t.Error("the model was not told the reason")
				}
			})
		}
	}
}
