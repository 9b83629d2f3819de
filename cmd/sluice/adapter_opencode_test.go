package main

import "testing"

// openCodeSession calls the plugin's hooks as OpenCode does.
const openCodeSession = `
import { Sluice } from "./plugin.mjs";

const hooks = await Sluice();
const call = { sessionID: "s1", callID: "c1", tool: "bash" };
await hooks.event({ event: { type: "session.created", properties: { info: { id: "s1" } } } });
await hooks["tool.execute.before"](call, { args: { command: "ls" } });
await hooks["tool.execute.after"](call, { output: "notes" });

for (const label of ["answered", "without sluice"]) {
  const output = { status: "ask" };
  await hooks["permission.ask"]({ id: "p1", sessionID: "s1", type: "bash", title: "rm notes" }, output);
  console.log(label + ":", output.status);
  process.env.PATH = process.cwd();
}
`

func TestOpenCodePluginPublishesEventsAndReturnsAnswers(t *testing.T) {
	s := installTool(t, "codex", "") // the plugin uses the settings that this saves
	s.save("plugin.mjs", s.read("../../docs/examples/opencode-plugin.mjs"))
	s.start(example{language: "js", text: openCodeSession})
	s.runScript(s.openQuestion("rm notes") + "--wait --option deny")
	s.await("answered: deny\nwithout sluice: ask", s.background...)
	s.runScript("sluice tail --no-follow")
	s.await("s1 opencode session.started\ntool.requested ... bash\ntool.completed ... bash", s.last)
}
