// The sockets and lookups of Node's direct attempts.
// A lookup cannot be cancelled, and Node has two threads for those of the whole program. So attempts share them beyond a limit.

import { runtime } from "./host.mjs";
import { deferred } from "./time.mjs";

/** @import { Socket } from "node:net" */

/** @type {Map<string, Set<Promise<unknown[]>>>} by name; each ends with the arguments of its callback */
const pendingLookups = new Map();

/**
 * Returns a lookup that waits if too many of the name are pending. It then takes their addresses, but not their failure: the name may exist by now.
 * @param {Function} lookup @param {number} maxLookups @param {() => boolean} isWanted
 */
function sharing(lookup, maxLookups, isWanted) {
	/** @param {string} name @param {unknown} options @param {Function} done */
	const shared = (name, options, done) => {
		const pending = pendingLookups.get(name) ?? new Set();
		if (pending.size >= maxLookups) {
			void Promise.race(pending).then(([error, ...found]) => {
				if (!error) done(null, ...found);
				else if (isWanted()) shared(name, options, done);
			});
			return;
		}
		const result = deferred();
		lookup(name, options, (/** @type {unknown[]} */ ...outcome) => result.resolve(outcome));
		pending.add(result.promise);
		pendingLookups.set(name, pending);
		void result.promise.then((outcome) => {
			pending.delete(result.promise);
			if (pending.size === 0) pendingLookups.delete(name);
			done(...outcome);
		});
	};
	return shared;
}

/**
 * Returns the sockets that a synchronous action begins to open, and has them share their lookups, unless they have their own.
 * It replaces Socket's connect during the action: an Agent takes no lookup for a single request,
 * and before Node 22.17 no diagnostics channel shows a TLS socket.
 * @param {number} maxLookups of one name at a time @param {() => void} action
 */
export function socketsOf(maxLookups, action) {
	const node = /** @type {NodeJS.Process} */ (runtime);
	const { lookup } = node.getBuiltinModule("node:dns");
	const { prototype } = node.getBuiltinModule("node:net").Socket;
	const { connect } = prototype;
	/** @type {Socket[]} */
	const sockets = [];
	const shared = sharing(lookup, maxLookups, () => sockets.some((socket) => !socket.destroyed));
	/** @this {Socket} @param {any[]} args */
	function collect(...args) {
		sockets.push(this);
		const [options, listener] = args.flat(); // net.connect passes both in one array
		const usesDefaultLookup = options?.host && !options.lookup;
		return Reflect.apply(connect, this, usesDefaultLookup ? [{ ...options, lookup: shared }, listener] : args);
	}
	Reflect.set(prototype, "connect", collect);
	try {
		action();
	} finally {
		Reflect.set(prototype, "connect", connect);
	}
	return sockets;
}
