// Keeps prompts from the relay (R5129). Agents repeat them in snapshots, in their state and in their framework's raw events, in any shape.
// Pages need all of that unchanged, so it is encrypted. The key is in the saved thread, where each reader finds it, until the run ends.
/// <reference lib="esnext.typedarrays" />

/** @import { Json } from "../chat/wire.mjs" */

/** The member of each event that may repeat a prompt, besides rawEvent. The assistant's own text never comes here. */
const privateMembers = new Map([
	["MESSAGES_SNAPSHOT", "messages"], ["STATE_SNAPSHOT", "snapshot"], ["STATE_DELTA", "delta"], ["TEXT_MESSAGE_CONTENT", "delta"],
	["RAW", "event"], ["CUSTOM", "value"], ["RUN_FINISHED", "result"], ["SUBAGENT_FINISHED", "result"],
]);

export const newKey = () => crypto.getRandomValues(new Uint8Array(32)).toBase64();

export class Seal {
	#secret;
	/** @type {Promise<CryptoKey> | undefined} */
	#key;

	/** @param {string} secret from newKey */
	constructor(secret) {
		this.#secret = secret;
	}

	/** @param {Json} event @returns {Promise<Json>} */
	async close(event) {
		const name = privateMembers.get(event.type) ?? "rawEvent";
		const { [name]: value, rawEvent, ...open } = event;
		if (value === undefined && rawEvent === undefined) return event;
		const iv = crypto.getRandomValues(new Uint8Array(12));
		const plain = new TextEncoder().encode(JSON.stringify({ [name]: value, rawEvent }));
		const data = await crypto.subtle.encrypt({ name: "AES-GCM", iv }, await this.#importKey(), plain);
		return { ...open, sealed: { iv: iv.toBase64(), data: new Uint8Array(data).toBase64() } };
	}

	/** @param {Json} event @returns {Promise<Json>} */
	async open({ sealed, ...open }) {
		if (!sealed) return open;
		const plain = await crypto.subtle.decrypt({ name: "AES-GCM", iv: Uint8Array.fromBase64(sealed.iv) }, await this.#importKey(), Uint8Array.fromBase64(sealed.data));
		return { ...open, ...JSON.parse(new TextDecoder().decode(plain)) };
	}

	#importKey() {
		return this.#key ??= crypto.subtle.importKey("raw", Uint8Array.fromBase64(this.#secret), "AES-GCM", false, ["encrypt", "decrypt"]);
	}
}
