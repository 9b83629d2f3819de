// Publishes, asks and follows, with nothing but the web's API, so that every host can run it.

import { connect } from "@sluice-relay/client";

/** @import { Client, Item, SluiceError } from "@sluice-relay/client" */

/** Returns the types of the events up to one of the type last, and that event. @param {AsyncGenerator<Item, void, void>} items @param {string} last */
async function readUntil(items, last) {
	const types = [];
	for (;;) {
		const { value } = await items.next();
		if (!value?.event) throw new Error(`follow yields ${JSON.stringify(value)}`);
		types.push(value.event.type);
		if (value.event.type === last) return { types, event: value.event };
	}
}

/** @param {Client} sluice @param {string} url @param {"sse" | "websocket"} transport */
async function converse(sluice, url, transport) {
	const items = sluice.follow({ cursor: "start", filter: { session: transport, type: ["session.*", "attention.*"] }, delay: 0, transport });
	const session = sluice.session(transport);
	session.emit("session.started", { label: "x".repeat(200_000) });
	const asking = session.ask("Deploy?");
	const before = await readUntil(items, "attention.requested");

	await (await fetch(`${url}/disconnect`)).text();
	session.emit("progress.status");
	await sluice.flush();
	await sluice.command(transport, "control.attention.respond", { answer: { option: "allow" } }, { question: before.event });
	const { option } = await asking;
	session.emit("session.ended");
	const after = await readUntil(items, "session.ended");
	await items.return();
	return [option, ...before.types, ...after.types].join(" ");
}

/** Returns a line for each step. @param {string} url @param {string} token */
export async function run(url, token) {
	const sluice = connect({ url, token, onProblem() {} });
	const lines = [await converse(sluice, url, "sse"), await converse(sluice, url, "websocket")];
	lines.push(`${(await sluice.sessions()).sessions.length} sessions`);
	await sluice.close();

	const stranger = connect({ url, token: "wrong", onProblem() {} });
	lines.push(await stranger.session().ask("Deploy?").then(String, (/** @type {SluiceError} */ error) => error.kind));
	return lines.join("\n");
}
