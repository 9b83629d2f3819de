// Binds an answer to the text that the page has shown (R1750), as DigestOf in codec/aep does.

import { sha256 } from "./sha256.mjs";

/**
 * Returns the form of RFC 8785, which takes its numbers, escapes and order from JavaScript.
 * A value that the RFC forbids gets a form too, so that no text can do away with its digest.
 * @param {unknown} value parsed JSON @returns {string}
 */
export function canonical(value) {
	if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
	if (value === null || typeof value !== "object") return JSON.stringify(value);
	const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
	return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${canonical(member)}`).join(",")}}`;
}

/** Returns the SHA-256 digest in hexadecimal. @param {unknown} data parsed JSON */
export const digestOf = (data) => hex(sha256(new TextEncoder().encode(canonical(data))));

/** @param {Uint8Array} bytes */
export const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
