// The keys, envelopes and files of docs/protocols/sync-format.md, for Node.
import assert from "node:assert/strict";
import { createCipheriv, createDecipheriv, createHash, createHmac, hkdfSync, randomBytes } from "node:crypto";

/**
 * @typedef {{ownerId: string, relayAuth: string, dataKey: Buffer, streamKey: Buffer}} Keys
 * @typedef {{schemaVersion: number, table: string, id: string, op: string, hlc: string, row?: unknown}} Payload
 * @typedef {{version: number, ownerId: string, eventId: string, deviceId: string, createdAt: string, streamId?: string | null}} Header
 * @typedef {Header & {nonce: string, ciphertext: string}} Envelope
 * @typedef {{blobId: string, mimeType: string, chunkSize: number, createdAt: string}} FileInfo
 * @typedef {{hash: string, size: number, plaintextSize: number}} Chunk
 * @typedef {FileInfo & {version: number, ownerId: string, byteSize: number, sha256: string, chunks: Chunk[]}} Manifest
 */

/** @param {Buffer} bytes */
export const b64 = (bytes) => bytes.toString("base64url");
/** @param {string} text */
export const fromB64 = (text) => Buffer.from(text, "base64url");
/** @param {Buffer} bytes */
const sha256 = (bytes) => createHash("sha256").update(bytes).digest();
/** @type {(hash: string, key: Buffer | string, data: Buffer | string) => Buffer} */
const hmac = (hash, key, data) => createHmac(hash, key).update(data).digest();
/** @type {(key: Buffer, info: string, n: number) => Buffer} */
const hkdf = (key, info, n) => Buffer.from(hkdfSync("sha256", key, "sbt-local-first-v1", info, n));

/** @type {(credential: string) => Keys} */
export function nativeKeys(credential) {
	assert(/^sf1_[\w-]{43}$/.test(credential), "not a native key");
	const secret = fromB64(credential.slice(4));
	return {
		ownerId: b64(hkdf(secret, "owner-id", 16)),
		relayAuth: b64(hkdf(secret, "relay-auth", 32)),
		dataKey: hkdf(secret, "data-key", 32),
		streamKey: hkdf(secret, "stream-key", 32),
	};
}

/** @type {(phrase: string, wordList: string[]) => Buffer} */
export function phraseEntropy(phrase, wordList) {
	const indexes = phrase.normalize("NFKD").toLowerCase().trim().split(/\s+/).map((word) => wordList.indexOf(word));
	assert([12, 15, 18, 21, 24].includes(indexes.length) && !indexes.includes(-1), "not a phrase");
	const bits = indexes.map((index) => index.toString(2).padStart(11, "0")).join("");
	const checkBits = indexes.length / 3;
	const entropy = Buffer.from([...bits.slice(0, -checkBits).matchAll(/.{8}/g)].map(([byte]) => parseInt(byte, 2)));
	assert(sha256(entropy)[0] >> (8 - checkBits) === parseInt(bits.slice(-checkBits), 2), "wrong checksum");
	return entropy;
}

/** @type {(entropy: Buffer) => Keys} */
export function phraseKeys(entropy) {
	/** @type {(node: Buffer, label: string) => Buffer} */
	const child = (node, label) => hmac("sha512", node.subarray(0, 32), `\0${label}`);
	const parent = child(hmac("sha512", "Symmetric key seed", entropy), "SimplySync");
	/** @param {string} label */
	const key = (label) => child(parent, label).subarray(32);
	const dataKey = key("OwnerEncryptionKey");
	return {
		ownerId: b64(key("OwnerIdBytes").subarray(0, 16)),
		relayAuth: b64(key("OwnerWriteKey").subarray(0, 16)),
		dataKey,
		streamKey: hkdf(dataKey, "stream-key", 32),
	};
}

/**
 * Works on tokens, because JSON.parse loses the spelling of numbers.
 * @param {string} text
 */
export function canonicalText(text) {
	JSON.parse(text); // throws on bad syntax
	const tokens = text.match(/"(?:[^"\\]|\\.)*"|[{}[\]]|[\w.+-]+/g) ?? [];
	let next = 0;
	/** @returns {string} */
	function value() {
		const token = tokens[next++];
		if (token[0] === '"') return JSON.stringify(JSON.parse(token));
		if (token !== "[" && token !== "{") return token;
		const items = [];
		while (tokens[next] !== "]" && tokens[next] !== "}") items.push(value());
		next++;
		if (token === "[") return `[${items.join(",")}]`;
		const members = new Map();
		for (let i = 0; i < items.length; i += 2) members.set(JSON.parse(items[i]), `${items[i]}:${items[i + 1]}`);
		assert(members.size === items.length / 2, "repeated member name");
		return `{${[...members.keys()].sort().map((name) => members.get(name)).join(",")}}`;
	}
	return value();
}

/** @param {unknown} value */
export const canonical = (value) => canonicalText(JSON.stringify(value));

/** @param {string} hlc */
export const millisOf = (hlc) => Number(hlc.slice(0, 13));

/** @type {(last: string, wall: number, device: string) => string} */
export function tick(last, wall, device) {
	let [millis, counter] = [millisOf(last), parseInt(last.slice(14, 18), 16) + 1];
	if (wall > millis) [millis, counter] = [wall, 0];
	if (counter > 0xffff) [millis, counter] = [millis + 1, 0];
	return `${String(millis).padStart(13, "0")}-${counter.toString(16).padStart(4, "0")}-${device}`;
}

/** @type {(keys: Keys, table: string, id: string) => string} */
export const streamId = (keys, table, id) => b64(hmac("sha256", keys.streamKey, canonical([table, id])).subarray(0, 16));

/** @type {(keys: Keys, nonce: Buffer, plain: Buffer, aad: string) => Buffer} */
function encrypt(keys, nonce, plain, aad) {
	const cipher = createCipheriv("aes-256-gcm", keys.dataKey, nonce).setAAD(Buffer.from(aad));
	return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** @type {(keys: Keys, nonce: Buffer, sealed: Buffer, aad: string) => Buffer} */
function decrypt(keys, nonce, sealed, aad) {
	const cipher = createDecipheriv("aes-256-gcm", keys.dataKey, nonce, { authTagLength: 16 });
	cipher.setAAD(Buffer.from(aad)).setAuthTag(sealed.subarray(-16));
	return Buffer.concat([cipher.update(sealed.subarray(0, -16)), cipher.final()]);
}

/** @param {Header} header */
export function envelopeAAD({ version, ownerId, eventId, deviceId, createdAt, streamId }) {
	return canonical({ version, ownerId, eventId, deviceId, createdAt, streamId: streamId ?? undefined });
}

/** @type {(keys: Keys, payload: string, deviceId: string, createdAt: string, nonce?: Buffer) => Envelope} */
export function seal(keys, payload, deviceId, createdAt, nonce = randomBytes(12)) {
	const { table, id, hlc } = /** @type {Payload} */ (JSON.parse(payload));
	const header = { version: 1, ownerId: keys.ownerId, eventId: hlc, deviceId, createdAt, streamId: streamId(keys, table, id) };
	return { ...header, nonce: b64(nonce), ciphertext: b64(encrypt(keys, nonce, Buffer.from(payload), envelopeAAD(header))) };
}

/**
 * Returns the payload's text, or throws.
 * @type {(keys: Keys, envelope: Envelope) => string}
 */
export function open(keys, envelope) {
	assert(envelope.version === 1 && envelope.ownerId === keys.ownerId, "wrong version or owner");
	const payload = decrypt(keys, fromB64(envelope.nonce), fromB64(envelope.ciphertext), envelopeAAD(envelope)).toString();
	const { table, id, hlc } = /** @type {Payload} */ (JSON.parse(payload));
	assert(hlc === envelope.eventId && /^\d{13}-[0-9a-f]{4}-[a-z0-9-]{1,64}$/.test(hlc), "wrong event ID");
	assert(!envelope.streamId || envelope.streamId === streamId(keys, table, id), "wrong stream ID");
	return payload;
}

/** @type {(keys: Keys, blobId: string, index: number) => string} */
const chunkAAD = ({ ownerId }, blobId, index) => canonical({ v: 1, ownerId, blobId, index });

/** @type {(keys: Keys, file: Buffer, info: FileInfo, nonces?: Buffer[]) => {manifest: Manifest, sealed: Buffer[]}} */
export function sealFile(keys, file, info, nonces = []) {
	const sealed = Array.from({ length: Math.ceil(file.length / info.chunkSize) }, (_, index) => {
		const nonce = nonces[index] ?? randomBytes(12);
		const plain = file.subarray(index * info.chunkSize, (index + 1) * info.chunkSize);
		return Buffer.concat([nonce, encrypt(keys, nonce, plain, chunkAAD(keys, info.blobId, index))]);
	});
	const chunks = sealed.map((chunk) => ({ hash: b64(sha256(chunk)), size: chunk.length, plaintextSize: chunk.length - 28 }));
	const manifest = { ...info, version: 1, ownerId: keys.ownerId, byteSize: file.length, sha256: b64(sha256(file)), chunks };
	return { manifest, sealed };
}

/** @type {(keys: Keys, manifest: Manifest, sealed: Buffer[]) => Buffer} */
export function openFile(keys, manifest, sealed) {
	assert(manifest.version === 1, "unknown manifest version");
	const parts = sealed.map((chunk, index) => {
		assert(b64(sha256(chunk)) === manifest.chunks[index].hash, "wrong chunk hash");
		return decrypt(keys, chunk.subarray(0, 12), chunk.subarray(12), chunkAAD(keys, manifest.blobId, index));
	});
	const file = Buffer.concat(parts);
	assert(file.length === manifest.byteSize && b64(sha256(file)) === manifest.sha256, "wrong file size or hash");
	return file;
}
