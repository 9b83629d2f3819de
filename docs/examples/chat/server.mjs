import { readFileSync } from "node:fs";
import { unescape } from "node:querystring";
import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { connect } from "@sluice-relay/client";
import { Chats } from "@sluice-relay/client/ai-sdk/server";
import { Hono } from "hono";
import { importPKCS8, SignJWT } from "jose";
import { approvable, reply, staff } from "./agent.mjs";
import { guard, load, remove, update, userOf } from "./stand-ins.mjs";

const url = process.env.SLUICE_URL ?? "http://127.0.0.1:8787";
/** @type {Hono<{Variables: {user: string}}>} */
const app = new Hono();
app.use(async (c, next) => {
	const refusal = guard(c.req.raw);
	if (refusal) return refusal;
	if (c.req.path !== "/wake") c.set("user", userOf(c.req.raw.headers));
	return next();
});

const key = await importPKCS8(readFileSync("sluice.key", "utf8"), "EdDSA");
/** @param {object} claims */
const sign = (claims) => new SignJWT({ iss: "sluice", aud: "sluice", fleet: "chat", ...claims })
	.setProtectedHeader({ alg: "EdDSA" }).setIssuedAt().setExpirationTime("10m").sign(key);

app.get("/token", async (c) => {
	const { user } = c.var;
	if (!user) return c.text("Sign in.", 401);
	return c.text(await sign({ sub: user, scope: "sluice:observe sluice:control", filter: { chatuser: user } }));
});

const token = () => sign({ sub: "server", scope: "sluice:publish sluice:observe" });
const chats = new Chats({ url, token, agent: "chat", update, staff, publishPrompts: true });
/** @param {string} user @param {string} id */
const sessionOf = (user, id) => `${encodeURIComponent(user)}:${id}`;
/** Returns the user of a chat's session, or "" for any other value. @param {unknown} session */
const ownerOf = (session) => typeof session === "string" ? unescape(/^([^:]+):[\w-]{1,64}$/.exec(session)?.[1] ?? "") : "";

app.post("/chats/:id{[\\w-]{1,64}}", async (c) => {
	const { user } = c.var;
	const body = await c.req.json().catch(() => null);
	const post = { session: sessionOf(user, c.req.param("id")), attributes: { chatuser: user, sluiceperson: user }, body, approvable };
	return chats.start(post, (turn) => reply(user, turn));
});

/** @param {string} user @param {string} session */
function resume(user, session) {
	return chats.resume({ session, attributes: { chatuser: user, sluiceperson: user } }, (turn) => reply(user, turn));
}

// `sluice forward` posts here. It needs no login, because `resume` asks the relay for the answer.
app.post("/wake", async (c) => {
	/** @type {any} */
	const event = await c.req.json().catch(() => null);
	const user = ownerOf(event?.sluiceasker);
	return user ? resume(user, event.sluiceasker) : c.text("The event names no chat.", 400);
});

app.get("/chats/:id{[\\w-]{1,64}}", (c) => {
	const session = sessionOf(c.var.user, c.req.param("id"));
	resume(c.var.user, session).catch(console.error); // the transcript must not wait for the relay
	return c.json(load(session));
});

app.get("/me", (c) => c.json({ url, prefix: sessionOf(c.var.user, "") }));

const sluice = connect({ url, token });
app.delete("/chats/:id{[\\w-]{1,64}}", async (c) => {
	const session = sessionOf(c.var.user, c.req.param("id"));
	const { sessions: [listed] } = await sluice.sessions({ filter: { session } });
	if (listed?.run && listed.connected) return c.text("Stop the reply first.", 409);

	const headers = { authorization: `Bearer ${await sign({ sub: "server", scope: "sluice:operate" })}` };
	const response = await fetch(`${url}/sessions?${new URLSearchParams({ session })}`, { method: "DELETE", headers });
	if (!response.ok) return c.text("The chat was not deleted. Try again.", 503);
	remove(session);
	return c.body(null, 204);
});

app.use(serveStatic({ root: "public" }));
const address = { hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) };
const server = serve({ fetch: app.fetch, ...address }, ({ port }) => console.log(`http://127.0.0.1:${port}`));

process.once("SIGTERM", async () => {
	server.close();
	await chats.close();
	process.exit();
});
