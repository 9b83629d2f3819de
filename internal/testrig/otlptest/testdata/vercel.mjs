// Runs an agent of the Vercel AI SDK once, and prints its answer. The test
// loads the manual's telemetry.mjs first.
import { createAnthropic } from "@ai-sdk/anthropic";
import { jsonSchema, tool, ToolLoopAgent } from "ai";

const [baseURL = "", prompt = "", output = ""] = process.argv.slice(2);
const inputSchema = jsonSchema({ type: "object" });
/** @returns {Promise<string>} */
const fail = () => Promise.reject(new Error(output));
const agent = new ToolLoopAgent({
	model: createAnthropic({ baseURL, apiKey: "made-up" })("claude-sonnet-4-5"),
	tools: {
		lookup: tool({ inputSchema, execute: () => output }),
		refund: tool({ inputSchema, execute: fail }),
	},
});
console.log((await agent.generate({ prompt })).text);
