// What the server needs of the relay. No client component may import this file.
import { readFile } from "node:fs/promises";
import { connect } from "@sluice-relay/client";
import { Chats } from "@sluice-relay/client/ai-sdk/server";
import { importPKCS8, SignJWT } from "jose";
import { notFound } from "next/navigation";
import { update } from "../stand-ins.mjs";

export const url = process.env.SLUICE_URL ?? "http://127.0.0.1:8787";

/** @param {object} claims */
export async function sign(claims) {
	const key = await importPKCS8(await readFile("sluice.key", "utf8"), "EdDSA");
	return new SignJWT({ iss: "sluice", aud: "sluice", fleet: "chat", ...claims })
		.setProtectedHeader({ alg: "EdDSA" }).setIssuedAt().setExpirationTime("10m").sign(key);
}

const token = () => sign({ sub: "server", scope: "sluice:publish sluice:observe" });
export const chats = new Chats({ url, token, agent: "chat", update, publishPrompts: true });
export const sluice = connect({ url, token });

/** @param {string} user @param {string} id */
export function sessionOf(user, id) {
	if (!/^[\w-]{1,64}$/.test(id)) notFound();
	return `${encodeURIComponent(user)}:${id}`;
}
