// A minimal device for docs/protocols/sync-format.md. It keeps everything in memory, ignores
// retractions, and throws where a complete device would recover.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { canonical, millisOf, open, openFile, seal, sealFile, tick } from "./sync-format.mjs";

/** @import {Envelope, Keys, Manifest, Payload} from "./sync-format.mjs" */

const maxAheadMillis = 5 * 60 * 1000;
const payloadMembers = ["schemaVersion", "table", "id", "op", "hlc", "row"];

export class Device {
	id = `node-${randomBytes(8).toString("hex")}`;
	last = "";
	cursor = "";
	/** @type {Map<string, Payload>} rows and tombstones by "table/id" */
	rows = new Map();
	/** @type {Map<string, Envelope>} by "table/id" */
	outbox = new Map();
	/** @type {Payload[]} */
	deferred = [];

	/**
	 * @param {Keys} keys
	 * @param {string} relay base URL
	 */
	constructor(keys, relay) {
		this.keys = keys;
		this.relay = relay;
	}

	/** @type {(table: string, id: string) => unknown} */
	get(table, id) {
		return this.rows.get(`${table}/${id}`)?.row;
	}

	/**
	 * Writes a row, or deletes it if none is given.
	 * @type {(table: string, id: string, row?: unknown) => void}
	 */
	write(table, id, row) {
		this.last = tick(this.last, Date.now(), this.id);
		const payload = { schemaVersion: 1, table, id, op: row ? "upsert" : "delete", hlc: this.last, row };
		this.rows.set(`${table}/${id}`, payload);
		this.outbox.set(`${table}/${id}`, seal(this.keys, canonical(payload), this.id, new Date().toISOString()));
	}

	async sync() {
		const events = [...this.outbox.values()];
		// Even an empty push registers the owner, so the pull gets no 404.
		do {
			await this.#request("POST", "events", JSON.stringify({ ownerId: this.keys.ownerId, events: events.splice(0, 1000) }));
		} while (events.length > 0);
		for (let before; before !== this.cursor; ) {
			before = this.cursor;
			/** @type {{events: Envelope[], nextCursor: string}} */
			const page = JSON.parse(String(await this.#request("GET", `events?after=${encodeURIComponent(before)}`)));
			for (const envelope of page.events) this.#merge(JSON.parse(open(this.keys, envelope)));
			this.cursor = page.nextCursor;
		}
		for (const payload of this.deferred.splice(0)) this.#merge(payload);
	}

	/** @type {(file: Buffer, mimeType: string) => Promise<string>} */
	async attach(file, mimeType) {
		const info = { blobId: randomBytes(16).toString("hex"), mimeType, chunkSize: 262144, createdAt: new Date().toISOString() };
		const { manifest, sealed } = sealFile(this.keys, file, info);
		for (const [index, { hash }] of manifest.chunks.entries()) await this.#request("PUT", `blobs/${hash}`, new Uint8Array(sealed[index]));
		this.write("blob", info.blobId, manifest);
		return info.blobId;
	}

	/** @param {string} blobId */
	async fetch(blobId) {
		const manifest = /** @type {Manifest | undefined} */ (this.get("blob", blobId));
		assert(manifest, "no such file");
		const sealed = [];
		for (const { hash } of manifest.chunks) sealed.push(await this.#request("GET", `blobs/${hash}`));
		return openFile(this.keys, manifest, sealed);
	}

	/** @param {Payload} payload */
	#merge(payload) {
		const { schemaVersion, table, id, op, hlc } = payload;
		const known = schemaVersion === 1 && ["upsert", "delete"].includes(op) && Object.keys(payload).every((name) => payloadMembers.includes(name));
		if (!known || millisOf(hlc) > Date.now() + maxAheadMillis) {
			this.deferred.push(payload);
			return;
		}
		const key = `${table}/${id}`;
		if (hlc > this.last) this.last = hlc;
		if (hlc > (this.rows.get(key)?.hlc ?? "")) this.rows.set(key, payload);
		if (hlc >= (this.outbox.get(key)?.eventId ?? "")) this.outbox.delete(key);
	}

	/** @type {(method: string, path: string, body?: string | Uint8Array<ArrayBuffer>) => Promise<Buffer>} */
	async #request(method, path, body) {
		const url = new URL(`${this.relay}/v1/${path}`);
		if (method !== "POST") url.searchParams.set("ownerId", this.keys.ownerId);
		const response = await fetch(url, { method, body, headers: { Authorization: `Bearer ${this.keys.relayAuth}` } });
		assert(response.ok, `${method} ${url.pathname}: status ${response.status}`);
		return Buffer.from(await response.arrayBuffer());
	}
}
