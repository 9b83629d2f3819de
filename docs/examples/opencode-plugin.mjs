// An OpenCode 1.x plugin that passes sessions to `sluice adapter`.
// Copy it to ~/.config/opencode/plugins/sluice.js. `sluice` must be on the PATH.
import { execFile } from "node:child_process";

const FORWARDED = /^(session\.(created|updated|deleted|idle|compacted|status|error)|permission\.(asked|replied)|question\.(asked|replied|rejected)|todo\.updated|command\.executed)$/;
const MAX_QUEUED = 256;

let queue = Promise.resolve("");
let queued = 0;

/**
 * Runs the hook command once. A failure yields an empty reply.
 * @param {string} payload
 * @param {number} timeout in milliseconds
 * @returns {Promise<string>}
 */
function run(payload, timeout) {
  return new Promise((resolve) => {
    const env = { ...process.env, GODEBUG: "" }; // a setting that Go has removed would stop the program
    const child = execFile("sluice", ["adapter", "hook", "opencode"], { env, timeout }, (error, reply) => resolve(error ? "" : reply));
    child.stdin?.on("error", () => resolve("")).end(payload);
  });
}

/**
 * Sends a payload in the background, in order. Drops it if the queue is full.
 * @param {object} payload
 */
function send(payload) {
  if (queued >= MAX_QUEUED) return;
  const text = JSON.stringify(payload);
  queued++;
  queue = queue.then(() => run(text, 10_000)).catch(() => "").finally(() => queued--);
}

/**
 * The part of OpenCode's plugin interface that this file uses.
 * @typedef {{
 *   event: (input: {event: {type: string, properties: {info?: {role?: string}, part?: {state?: {status?: string}}}}}) => Promise<void>,
 *   "tool.execute.before": (input: object, output: object) => Promise<void>,
 *   "tool.execute.after": (input: object, output: object) => Promise<void>,
 *   "permission.ask": (permission: object, output: {status: string}) => Promise<void>,
 * }} Hooks
 */

/** @type {(context?: {directory?: string}) => Promise<Hooks>} */
export const Sluice = async ({ directory: cwd } = {}) => ({
  event: async ({ event }) => {
    const isPrompt = event.type === "message.updated" && event.properties.info?.role === "user";
    const isFailedCall = event.type === "message.part.updated" && event.properties.part?.state?.status === "error";
    if (isPrompt || isFailedCall || FORWARDED.test(event.type)) send({ kind: "bus", cwd, event });
  },
  "tool.execute.before": async (input, output) => send({ kind: "tool.before", cwd, input, output }),
  "tool.execute.after": async (input, output) => send({ kind: "tool.after", cwd, input, output }),
  "permission.ask": async (permission, output) => {
    await queue;
    const reply = await run(JSON.stringify({ kind: "permission.ask", cwd, permission }), 600_000);
    if (reply) output.status = JSON.parse(reply).status;
  },
});
