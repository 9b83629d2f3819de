// The entry point: what client.d.mts declares.

import { Order } from "./command.mjs";
import { demand, SluiceError } from "./errors.mjs";
import { itemsOf } from "./follow.mjs";
import { listSessions } from "./list.mjs";
import { Publisher } from "./publisher.mjs";
import { Relay } from "./relay.mjs";
import { onAbort } from "./time.mjs";
import { isObject, newID } from "./values.mjs";

export { digest } from "./digest.mjs";
export { Replies } from "./replies.mjs";
export { SluiceError };

/** @import * as api from "../client.mjs" */

/** @type {typeof api.connect} */
export function connect(options = {}) {
	demand(isObject(options), "connect takes an object, such as { url, token }");
	const relay = new Relay(options);
	const publisher = new Publisher(relay, options);
	const closed = new SluiceError("cancelled", "the client is closed");
	/** @type {Set<AbortController>} the commands, lists and follows in progress */
	const calls = new Set();
	const checkOpen = () => demand(!publisher.isClosed, closed.message);

	return {
		session(name, sessionOptions = {}) {
			checkOpen();
			return publisher.sessions.open(name ?? `${relay.agent}-${newID()}`, sessionOptions).handle;
		},
		send: (event) => publisher.send(event),
		async flush() {
			checkOpen();
			publisher.sendAllWaitingText();
			await publisher.outbox.flush();
		},
		async command(session, type, data, commandOptions = {}) {
			checkOpen();
			const order = new Order(relay, session, type, data, commandOptions);
			const call = new AbortController();
			calls.add(call);
			return order.run(call).finally(() => calls.delete(call));
		},
		async sessions(listOptions = {}) {
			checkOpen();
			const { signal } = listOptions;
			const call = new AbortController();
			const forget = onAbort(signal, () => call.abort(signal?.reason));
			calls.add(call);
			return listSessions(relay, listOptions, call).finally(forget).finally(() => calls.delete(call));
		},
		async *follow(followOptions = {}) {
			checkOpen();
			const { signal } = followOptions;
			const call = new AbortController();
			const forget = onAbort(signal, () => call.abort(signal?.reason));
			calls.add(call);
			try {
				yield* itemsOf(relay, followOptions, call);
			} catch (error) {
				if (error !== closed) throw error;
			} finally {
				forget();
				call.abort();
				calls.delete(call);
			}
		},
		async close() {
			if (publisher.isClosed) return;
			calls.forEach((call) => call.abort(closed));
			await publisher.close();
		},
	};
}
