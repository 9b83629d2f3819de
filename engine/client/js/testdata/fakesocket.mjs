// Replaces WebSocket with one that confirms everything, and keeps what it is sent.

/** @type {any[]} the events and releases */
export const sent = [];

/** Passes a message to the latest socket. @type {(text: string) => void} */
export let receive;

class FakeSocket {
	onopen = () => {};
	/** @type {((message: {data: string}) => void) | undefined} */
	onmessage;

	constructor() {
		receive = (data) => this.onmessage?.({ data });
		setImmediate(() => this.onopen());
	}

	/** @param {string} text */
	send(text) {
		const message = JSON.parse(text);
		if (message.type === "hello") this.#answer({ type: "hello", capabilities: { experimental: { may: ["publish"], release: true } } });
		else if (message.type === "ping") this.#answer({ type: "pong" });
		else sent.push(message);
	}

	/** @param {object} frame */
	#answer(frame) {
		setImmediate(() => this.onmessage?.({ data: JSON.stringify(frame) }));
	}

	close() {}
}

Object.assign(globalThis, { WebSocket: FakeSocket });
