// SHA-256 (FIPS 180-4). A page on plain HTTP has no crypto.subtle, and its answers need a digest too.

/** @type {number[]} */
const primes = [];
for (let n = 2; primes.length < 64; n++) if (primes.every((prime) => n % prime !== 0)) primes.push(n);

/** Returns the first 32 bits of a number's fraction. @param {number} root */
const fraction = (root) => Math.floor((root % 1) * 2 ** 32);
const initialHash = primes.slice(0, 8).map(Math.sqrt).map(fraction); // section 5.3.3
const roundConstants = primes.map(Math.cbrt).map(fraction); // section 4.2.2

/** @param {number} word @param {number} bits */
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits));

/** @param {Uint8Array} message */
export function sha256(message) {
	const padded = new Uint8Array(Math.ceil((message.length + 9) / 64) * 64);
	const words = new DataView(padded.buffer);
	padded.set(message);
	padded[message.length] = 0x80;
	words.setBigUint64(padded.length - 8, BigInt(message.length * 8));

	const hash = Uint32Array.from(initialHash);
	for (let block = 0; block < padded.length; block += 64) compress(hash, scheduleOf(words, block));
	const digest = new DataView(new ArrayBuffer(32));
	hash.forEach((word, i) => digest.setUint32(4 * i, word));
	return new Uint8Array(digest.buffer);
}

/** Step 1 of section 6.2.2. The array keeps each sum modulo 2^32. @param {DataView} words @param {number} block its offset */
function scheduleOf(words, block) {
	const w = new Uint32Array(64);
	for (let t = 0; t < 16; t++) w[t] = words.getUint32(block + 4 * t);
	for (let t = 16; t < 64; t++) {
		const [x, y] = [w[t - 15], w[t - 2]];
		w[t] = w[t - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) + w[t - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10));
	}
	return w;
}

/** Steps 2 to 4 of section 6.2.2. @param {Uint32Array} hash @param {Uint32Array} schedule */
function compress(hash, schedule) {
	const state = hash.slice();
	for (let t = 0; t < 64; t++) {
		const [a, b, c, , e, f, g, h] = state;
		const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + roundConstants[t] + schedule[t];
		const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
		state.copyWithin(1, 0, 7);
		state[4] += t1;
		state[0] = t1 + t2;
	}
	for (let i = 0; i < 8; i++) hash[i] += state[i];
}
