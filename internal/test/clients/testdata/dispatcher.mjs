// Runs before the driver, as the start of a Node program that uses undici.
//
//	UNDICI      the directory of the copy to import, if any
//	INSTALL     set if its fetch and WebSocket replace Node's
//	DISPATCHER  the global dispatcher to set, if any: a name from the table below

import dns from "node:dns";
import { createRequire } from "node:module";

const { UNDICI, INSTALL, DISPATCHER, OWN_PROXY } = process.env;

// No name resolves, and no name server is asked.
Object.assign(dns, {
	lookup: (/** @type {string} */ name, /** @type {unknown} */ _, /** @type {Function} */ done) => {
		setImmediate(() => done(Object.assign(new Error(`${name} is unknown`), { code: "ENOTFOUND" })));
	},
});

/** @param {string} _ @param {unknown} __ @param {Function} done */
const lookup = (_, __, done) => setImmediate(() => done(null, [{ address: "127.0.0.1", family: 4 }]));

const undici = UNDICI && createRequire(import.meta.url)(UNDICI);
/** @type {Record<string, () => unknown>} */
const dispatchers = {
	knowing: () => new undici.Agent({ connect: { lookup } }),
	distrustful: () => new undici.Agent({ connect: { lookup, checkServerIdentity: () => new Error("not the pinned key") } }),
	environment: () => new undici.EnvHttpProxyAgent({ connect: { lookup } }),
	proxied: () => new undici.ProxyAgent({ uri: OWN_PROXY }),
};
if (INSTALL) undici.install();
if (DISPATCHER) undici.setGlobalDispatcher(dispatchers[DISPATCHER]());
