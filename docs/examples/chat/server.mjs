import { readFileSync } from "node:fs";
import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { convertToModelMessages, isStepCount, streamText, tool, toUIMessageStream } from "ai";
import { Hono } from "hono";
import { importPKCS8, SignJWT } from "jose";
import { z } from "zod";
import { Runs } from "./runs.mjs";
import { load, model, pay, save, signIn } from "./stand-ins.mjs";

const url = process.env.SLUICE_URL ?? "http://127.0.0.1:8787";
const key = await importPKCS8(readFileSync("sluice.key", "utf8"), "EdDSA");
const sign = (/** @type {object} */ claims) => new SignJWT({ iss: "sluice", aud: "sluice", fleet: "chat", ...claims })
	.setProtectedHeader({ alg: "EdDSA" }).setExpirationTime("10m").sign(key);
const runs = new Runs({ url, agent: "chat", token: () => sign({ sub: "server", scope: "sluice:publish sluice:observe" }) });
// The name begins with the signed-in user, so a chat's ID is of no use to anybody else.
const sessionOf = (/** @type {import("hono").Context} */ c) => `${encodeURIComponent(c.var.user)}:${c.req.param("id")}`;

const app = new Hono().use(signIn);
app.get("/token", async (c) => c.text(await sign({ sub: c.var.user, scope: "sluice:observe sluice:control", filter: { chatuser: c.var.user } })));
app.get("/chats/:id{[\\w-]{1,64}}", (c) => c.json({ url, session: sessionOf(c), messages: load(sessionOf(c)) }));
app.post("/chats/:id{[\\w-]{1,64}}", async (c) => {
	const text = await c.req.text();
	const started = await runs.start(sessionOf(c), { chatuser: c.var.user }, async ({ session, run, signal, calls }) => {
		const messages = load(session.name);
		messages.push({ id: crypto.randomUUID(), role: "user", parts: [{ type: "text", text }] });
		save(session.name, messages);
		const refund = tool({
			inputSchema: z.object({ euros: z.number() }),
			async execute({ euros }, { toolCallId }) {
				const cause = await calls.causeOf(toolCallId);
				const answer = await session.ask(`Refund ${euros} euros?`, { from: [c.var.user], run, cause, signal });
				return answer.allowed ? pay(c.var.user, euros) : "The refund was denied.";
			},
		});
		const prompt = await convertToModelMessages(messages, { ignoreIncompleteToolCalls: true });
		const { stream } = streamText({ model, prompt, tools: { refund }, stopWhen: isStepCount(5), abortSignal: signal });
		return toUIMessageStream({ stream, originalMessages: messages, generateMessageId: () => run, onEnd: (end) => save(session.name, end.messages) });
	});
	return started ? c.json({ run: started }) : c.text("This chat is still replying.", 409);
});
app.use(serveStatic({ root: "public" }));
serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => console.log(`http://127.0.0.1:${port}`));
