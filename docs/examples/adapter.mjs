// Publishes one session. Usage: node adapter.mjs SESSION
import { connect } from "@sluice-relay/client";

const sluice = connect({ agent: "coder" });
const session = sluice.session(process.argv[2]);
const run = "r1";
const tool = { name: "search", call_id: "c1" };
session.emit("session.started");
session.emit("run.started", undefined, { run });
const cause = session.emit("tool.requested", { tool }, { run, capture: "metadata" });
// The agent does its work here.
session.emit("tool.completed", { tool }, { run, cause, capture: "metadata" });
session.emit("run.finished", undefined, { run });
session.emit("session.ended");
await sluice.close(); // returns when the relay has every event
console.log(`published ${session.name}`);
