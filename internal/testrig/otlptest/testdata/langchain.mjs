// Runs an agent of LangChain once, and prints its answer. The test loads the
// manual's telemetry.mjs first.
import { ChatAnthropic } from "@langchain/anthropic";
import { createAgent, tool } from "langchain";

const [anthropicApiUrl = "", prompt = "", output = ""] = process.argv.slice(2);
/** @type {{type: "object"}} */
const schema = { type: "object" };
/** @returns {Promise<string>} */
const fail = () => Promise.reject(new Error(output));
const agent = createAgent({
	model: new ChatAnthropic({ anthropicApiUrl, apiKey: "made-up", model: "claude-sonnet-4-5" }),
	tools: [tool(() => output, { name: "lookup", schema }), tool(fail, { name: "refund", schema })],
});
const { messages } = await agent.invoke({ messages: [{ role: "user", content: prompt }] }, { configurable: { thread_id: "ticket-7" } });
console.log(messages.at(-1)?.text);
