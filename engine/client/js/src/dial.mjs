// Opening a WebSocket in the way that the host allows.

import { demand } from "./errors.mjs";
import { runtime } from "./host.mjs";
import { later } from "./time.mjs";
import { newID } from "./values.mjs";

/** @import { Relay } from "./relay.mjs" */
/** @import { Json } from "./values.mjs" */

/**
 * Counts the payload of the data frames in a server's WebSocket stream (RFC 6455, 5.2). Control frames do not count:
 * a gateway that has lost the relay may still send pings, and this client sends none that a pong could answer.
 */
class DataMeter {
	bytes = 0;
	/** @type {number[]} the next frame's header, so far */
	#header = [];
	#payloadLeft = 0;
	#isData = false;

	/** @param {Uint8Array} chunk */
	add(chunk) {
		let at = 0;
		while (at < chunk.length) {
			if (this.#payloadLeft === 0) {
				this.#addToHeader(chunk[at]);
				at++;
				continue;
			}
			const taken = Math.min(this.#payloadLeft, chunk.length - at);
			if (this.#isData) this.bytes += taken;
			this.#payloadLeft -= taken;
			at += taken;
		}
	}

	/** @param {number} byte */
	#addToHeader(byte) {
		const header = this.#header;
		header.push(byte);
		if (header.length < 2) return;
		const length = header[1] & 0x7f;
		let lengthBytes = 0;
		if (length >= 126) lengthBytes = length === 126 ? 2 : 8;
		if (header.length < 2 + lengthBytes) return;
		this.#isData = (header[0] & 0x08) === 0;
		this.#payloadLeft = lengthBytes === 0 ? length : header.slice(2).reduce((sum, digit) => 256 * sum + digit);
		this.#header = [];
	}
}

/**
 * Opens a WebSocket. After hangUp, it cannot keep the process alive (R3344). Only Node tells how many bytes of messages have arrived.
 * @param {Relay} relay @param {string} token @param {Json} route @returns {{socket: WebSocket, hangUp: () => void, received?: () => number}}
 */
export function dial(relay, token, route) {
	demand(typeof WebSocket === "function", "this JavaScript runtime has no WebSocket: use Node 22.3 or later, or Bun");
	const url = `${relay.url.replace("http", "ws")}/socket`;
	if (!runtime) {
		const socket = new WebSocket(token ? `${url}?access_token=${encodeURIComponent(token)}` : url); // a browser cannot set a header
		return { socket, hangUp: () => socket.close(1000) };
	}

	// A WebSocket waits for ever for the answer to its close. Bun's has terminate. Node shows the
	// TCP connection only on a diagnostics channel, where a header tells ours from the others.
	const id = newID();
	const headers = { "X-Request-Id": id, ...(token && { Authorization: `Bearer ${token}` }) };
	const socket = new WebSocket(url, /** @type {any} */ ({ headers, ...route }));
	/** @type {import("node:net").Socket | undefined} */
	let tcp;
	const terminate = () => (tcp ? tcp.destroy?.() : /** @type {any} */ (socket).terminate?.());
	/** @param {any} request */
	const identify = (request) => {
		const isShared = request.socket?.alpnProtocol === "h2";
		if (String(request.headers).includes(id) && !isShared) tcp = request.socket;
	};
	const requests = runtime.getBuiltinModule("node:diagnostics_channel").channel("undici:client:sendHeaders");
	if (!("terminate" in socket)) requests.subscribe(identify);
	// The handshake's response has been read by the time of "open", and no frame has. The meter runs before the message's handler.
	const meter = new DataMeter();
	socket.addEventListener?.("open", () => tcp?.prependListener("data", (chunk) => meter.add(chunk)));
	const hangUp = () => {
		requests.unsubscribe(identify);
		socket.close(1000);
		later(1000, terminate).unref?.();
	};
	return { socket, hangUp, received: () => meter.bytes };
}
