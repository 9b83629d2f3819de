// Writing a reply (R3402, R3403).

import { demand, describe, SluiceError } from "./errors.mjs";
import { pieceType, wholeType } from "./events.mjs";
import { deferred, later, onAbort } from "./time.mjs";
import { bytesOf, encoder, isID, isObject, isPositive, MiB, newID } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Session } from "./session.mjs" */
/** @import { Timer } from "./time.mjs" */
/** @import { Json } from "./values.mjs" */

export const maxPieceBytes = 32 << 10;
const maxWholeBytes = 256 << 10;

/** Returns the whole characters at the start of a text that fit into so many bytes of UTF-8. @param {string} text @param {number} bytes */
function head(text, bytes) {
	if (3 * text.length <= bytes) return text;
	return text.slice(0, encoder.encodeInto(text, new Uint8Array(bytes)).read);
}

/** Publishes one message in pieces, and then whole. Text takes its room in the queue when it is written, so sending it cannot fail. */
export class Writer {
	#waiting = "";
	#heldBytes = 0; // the room in the queue for #waiting
	#half = ""; // the start of a surrogate pair
	#whole = "";
	#wholeBytes = 0; // also counts what is cut off
	#pieces = 0;
	/** @type {Timer} */
	#timer;
	/** Aborts at the end, with the error for further text. */
	#life = new AbortController();
	envelopeBytes = 0;

	/** @param {Session} session @param {api.ReplyOptions} options */
	constructor(session, { id = newID(), join = 100, attributes = {} }) {
		demand(isID(id), "a reply's id must be a text of 1 to 1,024 bytes");
		demand(join === 0 || isPositive(join), "join must be a number of milliseconds");
		demand(isObject(attributes), "attributes must be an object");
		demand(attributes.subject === undefined && attributes.severity === undefined, "the client fills in a reply's subject and severity");
		this.session = session;
		this.publisher = session.publisher;
		this.id = id;
		this.join = join;
		/** @type {Json} */
		this.attributes = { ...attributes, subject: id };
		/** @type {api.Writer} */
		this.handle = Object.freeze({ id, write: this.write.bind(this), end: this.end.bind(this), abort: () => this.abort("by its writer"), pipe: this.pipe.bind(this) });
	}

	/** @param {string} given */
	write(given) {
		this.#life.signal.throwIfAborted();
		demand(typeof given === "string", "a reply's text must be a string");
		const all = this.#half + given;
		const half = /[\ud800-\udbff]/.test(all.slice(-1)) ? all.slice(-1) : "";
		const text = all.slice(0, all.length - half.length).replace(/\p{Cs}/gu, "\ufffd");
		if (text !== "") {
			this.#takeRoom(text);
			this.#append(text);
		}
		this.#half = half;
	}

	/** @param {string} text */
	#takeRoom(text) {
		const escapedBytes = bytesOf(JSON.stringify(text)) - '""'.length;
		const size = escapedBytes + (this.#waiting === "" ? this.envelopeBytes : 0);
		this.publisher.admit({ type: pieceType, size: Math.min(size, MiB, this.publisher.outbox.maxPending) }); // R3450
		this.publisher.outbox.hold(size);
		this.#heldBytes += size;
	}

	/** @param {string} text */
	#append(text) {
		const send = () => this.publisher.sendWaitingText(this.session.name);
		if (this.#waiting === "") this.publisher.noteWaitingText(this);
		this.#waiting += text;
		const fillsPiece = this.#heldBytes - this.envelopeBytes >= maxPieceBytes;
		if (this.#pieces === 0 || this.join === 0 || fillsPiece) send();
		else this.#timer ??= later(this.join, send);
	}

	sendPieces() {
		clearTimeout(this.#timer);
		this.#timer = undefined;
		this.publisher.outbox.hold(-this.#heldBytes);
		this.#heldBytes = 0;
		while (this.#waiting !== "") {
			const text = head(this.#waiting, maxPieceBytes);
			this.#waiting = this.#waiting.slice(text.length);
			this.session.note(pieceType, { text, chars: [...text].length, index: this.#pieces }, { ...this.attributes, severity: "debug" });
			this.#pieces++;
			if (this.#wholeBytes < maxWholeBytes) this.#whole += head(text, maxWholeBytes - this.#wholeBytes);
			this.#wholeBytes += bytesOf(text);
		}
	}

	end() {
		this.#finish(new SluiceError("usage", "the reply has ended"), false);
	}

	/** @param {string} why */
	abort(why) {
		this.#finish(new SluiceError("cancelled", `the reply was aborted: ${why}`), true);
	}

	/** @param {SluiceError} error for further text @param {boolean} isAborted */
	#finish(error, isAborted) {
		if (!this.session.writers.delete(this)) return;
		if (this.#half !== "") this.#append("\ufffd");
		this.publisher.sendWaitingText(this.session.name);
		// An escape makes six bytes of one, and the event must stay within 1 MiB.
		const fits = bytesOf(JSON.stringify(this.#whole)) <= 900 << 10;
		const text = fits ? this.#whole : head(this.#whole, 150 << 10);
		const isCut = bytesOf(text) < this.#wholeBytes;
		this.session.note(wholeType, { text, pieces: this.#pieces, aborted: isAborted || undefined, incomplete: isCut || undefined }, this.attributes);
		this.#whole = "";
		this.#life.abort(error);
	}

	/** @param {AsyncIterable<string> | Iterable<string>} source */
	async pipe(source) {
		const { signal } = this.#life;
		signal.throwIfAborted();
		const copied = deferred();
		onAbort(signal, () => copied.reject(signal.reason)); // also while the source is silent
		this.#copy(source).then(copied.resolve, copied.reject);
		try {
			await copied.promise;
		} catch (error) {
			this.abort(describe(error));
			throw error;
		}
		this.end();
	}

	/** @param {AsyncIterable<string> | Iterable<string>} source */
	async #copy(source) {
		// A part must fit into the empty queue, even with escapes.
		const step = Math.ceil(Math.min(this.publisher.outbox.maxPending / 16, MiB));
		for await (const text of source) {
			demand(typeof text === "string", "a reply's text must be a string");
			for (let at = 0; at < text.length; at += step) await this.#writeOrWait(text.slice(at, at + step));
		}
	}

	/** @param {string} text */
	async #writeOrWait(text) {
		for (;;) {
			try {
				return this.write(text);
			} catch (error) {
				if (!(error instanceof SluiceError) || error.kind !== "full") throw error;
			}
			this.publisher.sendAllWaitingText();
			await this.publisher.outbox.drain();
		}
	}
}
