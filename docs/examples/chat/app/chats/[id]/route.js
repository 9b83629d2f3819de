import { after } from "next/server";
import { approvable, reply } from "../../../agent.mjs";
import { load, remove, userOf } from "../../../stand-ins.mjs";
import { chats, resume, sessionOf, sign, sluice, url } from "../../relay.js";

export const maxDuration = 300;

/** @param {Request} request @param {{params: Promise<{id: string}>}} context */
export async function POST(request, { params }) {
	const user = userOf(request.headers);
	const session = sessionOf(user, (await params).id);
	const body = await request.json().catch(() => null);
	const post = { session, attributes: { chatuser: user, sluiceperson: user }, body, approvable, waitUntil: after };
	return chats.start(post, (turn) => reply(user, turn));
}

/** @param {Request} request @param {{params: Promise<{id: string}>}} context */
export async function GET(request, { params }) {
	const user = userOf(request.headers);
	const session = sessionOf(user, (await params).id);
	resume(user, session).catch(console.error); // the transcript must not wait for the relay
	return Response.json(load(session));
}

/** @param {Request} request @param {{params: Promise<{id: string}>}} context */
export async function DELETE(request, { params }) {
	const session = sessionOf(userOf(request.headers), (await params).id);
	const { sessions: [listed] } = await sluice.sessions({ filter: { session } });
	if (listed?.run && listed.connected) return new Response("Stop the reply first.", { status: 409 });

	const headers = { authorization: `Bearer ${await sign({ sub: "server", scope: "sluice:operate" })}` };
	const response = await fetch(`${url}/sessions?${new URLSearchParams({ session })}`, { method: "DELETE", headers });
	if (!response.ok) return new Response("The chat was not deleted. Try again.", { status: 503 });
	remove(session);
	return new Response(null, { status: 204 });
}
