// Choose the framework: openai.mjs, langgraph.mjs or claude.mjs.
export { advance } from "./openai.mjs";
