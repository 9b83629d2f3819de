package adaptercmd

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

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
	s.Save("plugin.mjs", manual.Page(t, "examples/opencode-plugin.mjs"))
	s.Start(manual.Example{Language: "js", Text: openCodeSession})
	s.RunScript(s.openQuestion("rm notes") + "--wait --option deny")
	s.Await("answered: deny\nwithout sluice: ask", s.Background...)
	s.RunScript("sluice tail --no-follow")
	s.Await("s1 opencode session.started\ntool.requested ... bash\ntool.completed ... bash", s.Last)
}
