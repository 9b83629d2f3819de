// Asks both token routes for a token, with a login that returns nobody instead of throwing.
import assert from "node:assert/strict";
import { decodeJwt } from "jose";
import { copyExample, say } from "./site.mjs";

/** @type {{root: string, key: string, relay: string}} */
const options = JSON.parse(process.argv[2]);
copyExample(options, "app", [
	["stand-ins.mjs", "const user = find(headers);", 'const { user } = JSON.parse(headers.get("login"));'],
	["stand-ins.mjs", 'if (!user) throw new Error("nobody is signed in");', ""],
	["server.mjs", "const app =", "export const app ="],
	["server.mjs", "const server = serve(", "const server = () => serve("], // it need not listen
	["app/relay.js", 'import { after } from "next/server";', ""],
	["app/relay.js", 'import { notFound } from "next/navigation";', ""],
]);
process.chdir("app");
process.env.SLUICE_URL = options.relay;
const { app } = await import(`${process.cwd()}/server.mjs`);
const { GET } = await import(`${process.cwd()}/app/token/route.js`);

/** @param {string | null | undefined} user */
function requestOf(user) {
	const headers = { authorization: `Basic ${btoa("alice:demo")}`, login: JSON.stringify({ user }) };
	return new Request("http://localhost/token", { headers });
}

for (const [name, route] of Object.entries({ Hono: app.fetch, "Next.js": GET })) {
	for (const nobody of [undefined, null, ""]) {
		const { status } = await route(requestOf(nobody));
		assert.equal(status, 401, `${name} answers ${status} for the user ${JSON.stringify(nobody)}`);
	}
	const response = await route(requestOf("alice"));
	assert.deepEqual(decodeJwt(await response.text()).filter, { chatuser: "alice" });
}
say("passed");
