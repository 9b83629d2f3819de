// Emits a burst, and never lets the event loop run again.
//
//	node burst.mjs URL ENDING
//
// ENDING is "block", "exit", or the name of a signal.

import { connect } from "../../../../engine/client/js/client.mjs";

const [url, ending] = process.argv.slice(2);
const type = "x.test.step.done";

// The window grows with what the relay confirms. With the clock stopped, a busy machine cannot shrink it again.
performance.now = () => 0;
const client = connect({ url, heartbeat: 25_000 });
const earlier = client.session("earlier");
for (let i = 0; i < 100; i++) earlier.emit(type, { text: "x".repeat(20_000) });
await client.flush();

const session = client.session("burst");
session.emit(type, { text: "x".repeat(20_000) });
for (let i = 0; i < 28; i++) session.emit(type, { text: "x".repeat(1000) });
session.emit("x.test.burst.ended");

if (ending === "exit") process.exit();
if (ending !== "block") process.kill(process.pid, ending);
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
