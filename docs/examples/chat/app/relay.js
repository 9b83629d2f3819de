// What the server needs of the relay. No client component may import this file.
import { readFile } from "node:fs/promises";
import { unescape } from "node:querystring";
import { connect } from "@sluice-relay/client";
import { Chats } from "@sluice-relay/client/ai-sdk/server";
import { importPKCS8, SignJWT } from "jose";
import { notFound } from "next/navigation";
import { after } from "next/server";
import { reply, staff } from "../agent.mjs";
import { update } from "../stand-ins.mjs";

export const url = process.env.SLUICE_URL ?? "http://127.0.0.1:8787";

/** @param {object} claims */
export async function sign(claims) {
	const key = await importPKCS8(await readFile("sluice.key", "utf8"), "EdDSA");
	return new SignJWT({ iss: "sluice", aud: "sluice", fleet: "chat", ...claims })
		.setProtectedHeader({ alg: "EdDSA" }).setIssuedAt().setExpirationTime("10m").sign(key);
}

const token = () => sign({ sub: "server", scope: "sluice:publish sluice:observe" });
export const chats = new Chats({ url, token, agent: "chat", update, staff, publishPrompts: true });
export const sluice = connect({ url, token });

/** @param {string} user @param {string} id */
export function sessionOf(user, id) {
	if (!/^[\w-]{1,64}$/.test(id)) notFound();
	return `${encodeURIComponent(user)}:${id}`;
}

/** Returns the user of a chat's session, or "" for any other value. @param {unknown} session */
export const ownerOf = (session) => typeof session === "string" ? unescape(/^([^:]+):[\w-]{1,64}$/.exec(session)?.[1] ?? "") : "";

/** @param {string} user @param {string} session */
export function resume(user, session) {
	const chat = { session, attributes: { chatuser: user, sluiceperson: user }, waitUntil: after };
	return chats.resume(chat, (turn) => reply(user, turn));
}
