// The digest of a question. The board loads this module by itself, so it imports nothing.

/** @import * as api from "../client.mjs" */
/** @import { Json } from "./values.mjs" */

export const encoder = new TextEncoder();

/** @param {unknown} value @returns {value is Json} */
export const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** @param {Uint32Array} words */
export const hex = (words) => Array.from(words, (word) => word.toString(16).padStart(8, "0")).join("");

/** Returns the SHA-256 of the canonical form (R1730). @type {typeof api.digest} */
export const digest = (data) => hex(sha256(encoder.encode(canonical(data))));

/** Returns the form of RFC 8785, which takes its numbers, escapes and order from JavaScript. @param {unknown} value @returns {string} */
export function canonical(value) {
	if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
	if (!isObject(value)) return JSON.stringify(value) ?? "null";
	const names = Object.keys(value).filter((name) => value[name] !== undefined).sort();
	return `{${names.map((name) => `${JSON.stringify(name)}:${canonical(value[name])}`).join(",")}}`;
}

/** @type {number[]} */
const primes = [];
for (let n = 2; primes.length < 64; n++) if (primes.every((prime) => n % prime !== 0)) primes.push(n);
/** Returns the first 32 bits of a number's fraction. @param {number} root */
const fraction = (root) => Math.floor((root % 1) * 2 ** 32);
const initialHash = primes.slice(0, 8).map(Math.sqrt).map(fraction);
const roundConstants = primes.map(Math.cbrt).map(fraction);
/** @param {number} word @param {number} bits */
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits));

/** FIPS 180-4, since pages on plain HTTP have no crypto.subtle. The arrays keep each sum modulo 2^32. @param {Uint8Array} message */
export function sha256(message) {
	const padded = new Uint8Array(Math.ceil((message.length + 9) / 64) * 64);
	const words = new DataView(padded.buffer);
	padded.set(message);
	padded[message.length] = 0x80;
	words.setBigUint64(padded.length - 8, BigInt(message.length * 8));
	const hash = Uint32Array.from(initialHash);
	const w = new Uint32Array(64);
	for (let block = 0; block < padded.length; block += 64) {
		for (let t = 0; t < 16; t++) w[t] = words.getUint32(block + 4 * t);
		for (let t = 16; t < 64; t++) {
			const [x, y] = [w[t - 15], w[t - 2]];
			w[t] = w[t - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) + w[t - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10));
		}
		const state = hash.slice();
		for (let t = 0; t < 64; t++) {
			const [a, b, c, , e, f, g, h] = state;
			const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + roundConstants[t] + w[t];
			const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
			state.copyWithin(1, 0, 7);
			state[4] += t1;
			state[0] = t1 + t2;
		}
		for (let i = 0; i < 8; i++) hash[i] += state[i];
	}
	return hash;
}
