// How many bytes may be in flight (R4091).

const firstWindowBytes = 16 << 10;

/**
 * Bounds the bytes in flight by what a connection has lately confirmed in a second and a round trip (R4091).
 * Older confirmations fade. While the link has room, each round trip nearly doubles the window.
 */
export class SendWindow {
	bytes = firstWindowBytes;
	#span;
	#updatedAt = performance.now();

	/** @param {number} roundTrip */
	constructor(roundTrip) {
		this.#span = 1000 + Math.min(roundTrip, 2000);
	}

	#fade() {
		const now = performance.now();
		this.bytes *= Math.exp((this.#updatedAt - now) / this.#span);
		this.#updatedAt = now;
	}

	/** @param {number} bytes @param {number} sentAt */
	confirm(bytes, sentAt) {
		// The bytes count as spread over the time that they took, or one large event would open the window for many seconds.
		const spans = Math.max(performance.now() - Math.max(sentAt, this.#updatedAt), 1) / this.#span;
		this.#fade();
		this.bytes += bytes * (1 - Math.exp(-spans)) / spans;
	}

	/** A client without a backlog has confirmed little because it had little to send. */
	refill() {
		this.#fade();
		this.bytes = Math.max(this.bytes, firstWindowBytes);
	}
}
