// An MCP server on standard input and output. Its one tool asks the user to fill in a form.
import { createInterface } from "node:readline";

/** @param {object} message */
const send = (message) => console.log(JSON.stringify({ jsonrpc: "2.0", ...message }));
const form = {
  message: "Which region?",
  requestedSchema: { type: "object", required: ["region"], properties: { region: { type: "string" } } },
};

let call;
for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, params, result } = JSON.parse(line);
  if (method === "initialize") {
    const serverInfo = { name: "forms", version: "1" };
    send({ id, result: { protocolVersion: params.protocolVersion, capabilities: { tools: {} }, serverInfo } });
  } else if (method === "tools/list") {
    send({ id, result: { tools: [{ name: "ship", inputSchema: { type: "object" } }] } });
  } else if (method === "tools/call") {
    call = id;
    send({ id: `form-${id}`, method: "elicitation/create", params: form });
  } else if (!method) {
    send({ id: call, result: { content: [{ type: "text", text: `Shipped to ${result?.content?.region}` }] } });
  } else if (id !== undefined) {
    send({ id, error: { code: -32601, message: "method not found" } });
  }
}
