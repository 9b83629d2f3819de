// A client keeps 10,000 sessions open, and even a late event never claims one more.

import assert from "node:assert/strict";
import { connect } from "../client.mjs";
import { sent } from "./fakesocket.mjs";

const client = connect({ url: "https://relay.example", token: "t" });
const late = client.session("late");
late.release();
client.session("oldest").reply().write("text");
for (let i = 1; i < 10_000; i++) client.session(`s${i}`).emit("session.started");
await client.flush();
assert.equal(sent.splice(0).length, 10_000);

late.emit("progress.status");
await client.flush();
const summary = sent.map(({ session, type }) => `${session} ${type}`);
assert.deepEqual(summary, ["oldest x.sluice.message.replied", "oldest release", "late progress.status", "late release"]);
await client.close();
console.log("passed");
