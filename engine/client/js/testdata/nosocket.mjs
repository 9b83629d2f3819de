// A host may have no WebSocket. No retry can mend that, so the client must fail and name the cause.

import assert from "node:assert/strict";
import { connect } from "../client.mjs";

Reflect.deleteProperty(globalThis, "WebSocket");
const sluice = connect({ url: "http://127.0.0.1:1", token: "secret", timeout: 5000, onProblem() {} });
await assert.rejects(sluice.session("job").ask("Deploy?"), { kind: "usage", message: /no WebSocket.*Node 26/ });
console.log("passed");
