// Sluice's client for Node 22, Bun and browsers. client.d.mts documents the API, and numbers such
// as R2754 are rules of the relay's contract, docs/protocols/clients.md.
//
// It is one file so that a page can import it from the relay. Inside it, a SluiceError is final,
// and any other error is an outage that a retry may overcome.

/** @import * as api from "./client.mjs" */
/** @typedef {Record<string, any>} Json An object that has not been checked. */
/** @typedef {"token" | "adapter_token"} TokenUse */

const MiB = 1 << 20;
const respondType = "control.attention.respond";
const cancelType = "control.cancel";
const pieceType = "x.sluice.message.delta";
const wholeType = "x.sluice.message.replied";
const levels = ["none", "metadata", "redacted", "full"];
const encoder = new TextEncoder();

// A static import of Node's modules would not load in a browser.
const runtime = globalThis.process?.getBuiltinModule === undefined ? undefined : globalThis.process;

export class SluiceError extends Error {
	name = "SluiceError";

	/** @param {api.ErrorKind} kind @param {string} message */
	constructor(kind, message, reason = "") {
		super(message);
		this.kind = kind;
		this.reason = reason;
	}
}

/** @param {unknown} condition @param {string} message @returns {asserts condition} */
function demand(condition, message) {
	if (!condition) throw new SluiceError("usage", message);
}

/** @param {unknown} value @returns {value is Json} */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);
/** @param {unknown} value @returns {value is string} */
const isName = (value) => typeof value === "string" && value !== "";
/** Reports whether a value is a name that UTF-8 can hold. @param {unknown} value @returns {value is string} */
const isText = (value) => isName(value) && !/\p{Cs}/u.test(value);
/** @param {string} text */
const bytesOf = (text) => encoder.encode(text).length;
/** @param {unknown} value @returns {value is string} */
const isID = (value) => isText(value) && bytesOf(value) <= 1024;
/** @param {unknown} value */
const isPositive = (value) => typeof value === "number" && value > 0;
/** @param {string} type */
const isCommand = (type) => /^(control\.(attention\.respond|cancel|pause|resume)$|x\.[^.]+\.control\.)/.test(type);
/** @param {any} error Node's fetch has its reason in the cause. @returns {string} */
const describe = (error) => [error?.message ?? String(error), error?.cause?.code].filter(Boolean).join(": ");
/** @param {Uint32Array} words */
const hex = (words) => Array.from(words, (word) => word.toString(16).padStart(8, "0")).join("");
// Pages on plain HTTP have no crypto.randomUUID.
const newID = () => hex(crypto.getRandomValues(new Uint32Array(4)));
/** A longer time would overflow, and fire at once. @param {number} ms @param {() => void} action */
const later = (ms, action) => setTimeout(action, Math.min(ms, 2 ** 31 - 1));
/** @typedef {ReturnType<typeof later> | undefined} Timer */

/** Returns the object that a JSON text holds, if it holds one. @param {string} text @returns {Json | undefined} */
function parse(text) {
	try {
		const value = JSON.parse(text);
		return isObject(value) ? value : undefined;
	} catch {
		return undefined;
	}
}

/** @param {object} value */
function stringify(value) {
	try {
		return JSON.stringify(value);
	} catch (error) {
		throw new SluiceError("usage", `the value is not JSON: ${describe(error)}`);
	}
}

/** Returns a promise, and the functions that settle it. Safari 16 lacks Promise.withResolvers. */
function deferred() {
	const result = /** @type {{promise: Promise<any>, resolve: (value?: any) => void, reject: (error: unknown) => void}} */ ({});
	result.promise = new Promise((resolve, reject) => Object.assign(result, { resolve, reject }));
	return result;
}

/** Runs action when the signal aborts, unless the returned function is called first. @param {AbortSignal | undefined} signal @param {() => void} action */
function onAbort(signal, action) {
	if (signal?.aborted) action();
	signal?.addEventListener("abort", action);
	return () => signal?.removeEventListener("abort", action);
}

/** A time limit for the relay. A process that was itself busy or suspended first gets time to read what has arrived. */
class Deadline {
	/** @type {Timer} */
	#timer;
	#due = 0;

	/** @param {number} ms @param {() => void} action */
	constructor(ms, action) {
		this.action = action;
		this.reset(ms);
	}

	/** @param {number} ms */
	reset(ms) {
		this.clear();
		this.#due = performance.now() + ms;
		this.#timer = later(ms, () => {
			const lateness = Math.max(performance.now() - this.#due, 1);
			this.#timer = later(Math.min(lateness, 10_000), this.action);
		});
	}

	/** Leaves at most that much time. @param {number} ms */
	shorten(ms) {
		const left = this.#due - performance.now();
		if (this.#timer && (left > ms || left < 0)) this.reset(ms);
	}

	clear() {
		clearTimeout(this.#timer);
		this.#timer = undefined;
	}
}

/** Runs action when connections may have died unnoticed, until the returned function is called (R3342). @param {() => void} action */
function onWake(action) {
	let clock = Date.now();
	let uptime = performance.now();
	const timer = setInterval(() => {
		// A browser delays a hidden page's timers, so there a late one says nothing.
		const expected = globalThis.document?.hidden ? performance.now() - uptime : 1000;
		const jump = Math.abs(Date.now() - clock - expected);
		clock = Date.now();
		uptime = performance.now();
		if (jump > 5000) action();
	}, 1000);
	timer.unref?.();
	globalThis.addEventListener?.("online", action);
	return () => {
		clearInterval(timer);
		globalThis.removeEventListener?.("online", action);
	};
}

/**
 * Waits for a promise, but fails when the signal aborts or the time has passed.
 * @template T @param {Promise<T>} promise @param {number} ms @param {AbortSignal} signal @param {string} what @returns {Promise<T>}
 */
function within(promise, ms, signal, what) {
	const result = deferred();
	const deadline = new Deadline(ms, () => result.reject(new Error(`${what} took over ${ms} ms`)));
	const forget = onAbort(signal, () => result.reject(signal.reason));
	promise.then(result.resolve, result.reject);
	return result.promise.finally(forget).finally(() => deadline.clear());
}

/** @param {number} ms @param {AbortSignal} [signal] */
function sleep(ms, signal) {
	const result = deferred();
	const timer = later(ms, result.resolve);
	const forget = onAbort(signal, () => result.reject(signal?.reason));
	return result.promise.finally(forget).finally(() => clearTimeout(timer));
}

/** Sleeps, but no longer than until the network may be back. @param {number} ms @param {AbortSignal} signal */
function backOff(ms, signal) {
	const woken = deferred();
	const forget = onWake(woken.resolve);
	return withChild(signal, (child) => Promise.race([sleep(ms, child), woken.promise])).finally(forget);
}

/** Remembers the last `limit` events by source and id. @template T */
class Recent {
	/** @type {Map<string, T>} */
	#values = new Map();
	/** @type {string[]} a ring, because a Map finds its oldest key only by skipping the deleted ones */
	#keys = [];
	#oldest = 0;

	/** @param {number} limit */
	constructor(limit) {
		this.limit = limit;
	}

	/** @param {Json} event */
	get(event) {
		return this.#values.get(keyOf(event));
	}

	/** @param {Json} event one that get does not know @param {T} value */
	set(event, value) {
		const key = keyOf(event);
		this.#values.delete(this.#keys[this.#oldest]);
		this.#values.set(key, value);
		this.#keys[this.#oldest] = key;
		this.#oldest = (this.#oldest + 1) % this.limit;
	}
}

/** Returns a short name for an event. A publisher chooses the length of source and id. @param {Json} event */
function keyOf({ source, id }) {
	const key = JSON.stringify([source, id]);
	return key.length > 512 ? hex(sha256(encoder.encode(key))) : key;
}

// ---- Digests
// The relay also serves this section by itself, with encoder, isObject and hex. It may use nothing else.

/** Returns the SHA-256 of the canonical form (R1730). @type {typeof api.digest} */
export const digest = (data) => hex(sha256(encoder.encode(canonical(data))));

/** Returns the form of RFC 8785, which takes its numbers, escapes and order from JavaScript. @param {unknown} value @returns {string} */
function canonical(value) {
	if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
	if (!isObject(value)) return JSON.stringify(value) ?? "null";
	const names = Object.keys(value).filter((name) => value[name] !== undefined).sort();
	return `{${names.map((name) => `${JSON.stringify(name)}:${canonical(value[name])}`).join(",")}}`;
}

/** @type {number[]} */
const primes = [];
for (let n = 2; primes.length < 64; n++) if (primes.every((prime) => n % prime !== 0)) primes.push(n);
/** Returns the first 32 bits of a number's fraction. @param {number} root */
const fraction = (root) => Math.floor((root % 1) * 2 ** 32);
const initialHash = primes.slice(0, 8).map(Math.sqrt).map(fraction);
const roundConstants = primes.map(Math.cbrt).map(fraction);
/** @param {number} word @param {number} bits */
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits));

/** FIPS 180-4, since pages on plain HTTP have no crypto.subtle. The arrays keep each sum modulo 2^32. @param {Uint8Array} message */
function sha256(message) {
	const padded = new Uint8Array(Math.ceil((message.length + 9) / 64) * 64);
	const words = new DataView(padded.buffer);
	padded.set(message);
	padded[message.length] = 0x80;
	words.setBigUint64(padded.length - 8, BigInt(message.length * 8));
	const hash = Uint32Array.from(initialHash);
	const w = new Uint32Array(64);
	for (let block = 0; block < padded.length; block += 64) {
		for (let t = 0; t < 16; t++) w[t] = words.getUint32(block + 4 * t);
		for (let t = 16; t < 64; t++) {
			const [x, y] = [w[t - 15], w[t - 2]];
			w[t] = w[t - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) + w[t - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10));
		}
		const state = hash.slice();
		for (let t = 0; t < 64; t++) {
			const [a, b, c, , e, f, g, h] = state;
			const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + roundConstants[t] + w[t];
			const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
			state.copyWithin(1, 0, 7);
			state[4] += t1;
			state[0] = t1 + t2;
		}
		for (let i = 0; i < 8; i++) hash[i] += state[i];
	}
	return hash;
}

// ---- Address and token (R2751, R2752)

/** @param {unknown} value */
const isToken = (value) => typeof value === "string" && /^[ -~]+$/.test(value);
/** @param {string} url in normal form */
const isLoopback = (url) => /^https?:\/\/(localhost|127(\.\d+){3}|\[::1\])([:/]|$)/.test(url);
/** Reports whether a saved or invited token may go to an address in normal form. @param {string} url */
const isSecure = (url) => url.startsWith("https:") || isLoopback(url);
/** Returns what follows each start of an invitation, without what mail and chat insert. @param {string} text */
const invitationsIn = (text) => text.replace(/[^\w-]/g, "").split("sluice_invitation_", 20).slice(1);

/** Returns the one spelling of an address. Its errors never quote it, since it may hold a secret. @param {unknown} address */
function normalAddress(address) {
	demand(isName(address), "the address must be a string");
	demand(invitationsIn(address).length === 0, "an invitation is a token, not an address");
	demand(!/^unix:/i.test(address), "the address cannot be a Unix socket");
	let url;
	try {
		url = new URL(address.includes("://") ? address : `http://${address}`);
	} catch {
		throw new SluiceError("usage", "the address is not a URL");
	}
	demand(/^https?:$/.test(url.protocol), "the address must start with http:// or https://");
	demand(!url.username && !url.password && !/[?#]/.test(address), "the address cannot have a user, a query or a fragment");
	return url.origin + url.pathname.replace(/\/+$/, "");
}

/** Reads the JSON object at the start of a text in base64url (R1320). @param {string} encoded */
function decodeInvitation(encoded) {
	const length = Math.min(encoded.length, 1000);
	const whole = encoded.slice(0, length % 4 === 1 ? length - 1 : length);
	const bytes = Uint8Array.from(atob(whole.replaceAll("-", "+").replaceAll("_", "/")), (byte) => byte.charCodeAt(0));
	const text = new TextDecoder().decode(bytes);
	// Only the object's end tells where the following words begin.
	const found = [...text.matchAll(/\}/g)].map(({ index }) => parse(text.slice(0, index + 1))).find(Boolean);
	return isToken(found?.token) && isToken(found?.adapter_token) && /^https?:\/\//.test(found?.url) ? found : undefined;
}

/** Returns the login that a token or an invitation stands for. @param {unknown} text @param {string} url empty if any will do */
function loginOf(text, url) {
	demand(typeof text === "string", "a token must be a string");
	const candidates = invitationsIn(text);
	if (candidates.length === 0) {
		const token = text.trim();
		demand(token === "" || isToken(token), "a token has only printable ASCII characters");
		return { url, token, adapter_token: token };
	}
	const invitation = candidates.map(decodeInvitation).find(Boolean);
	demand(invitation, "the invitation is incomplete or damaged");
	const own = normalAddress(invitation.url);
	demand(isSecure(own), `the invitation's address, ${own}, would send its tokens unencrypted`);
	demand(url === "" || url === own, `the invitation is for ${own}, not for ${url}; nothing was sent`);
	return { url: own, token: invitation.token, adapter_token: invitation.adapter_token };
}

/** @param {string} path */
function readFile(path) {
	const fs = /** @type {NodeJS.Process} */ (runtime).getBuiltinModule("node:fs");
	try {
		demand(fs.statSync(path).size <= MiB, "it is over 1 MiB");
		return fs.readFileSync(path, "utf8");
	} catch (error) {
		throw new SluiceError("usage", `cannot read ${path}: ${describe(error)}`);
	}
}

/** Returns a function that rereads a token file, and keeps the last token while the file is being replaced. @param {string} path */
function tokenFile(path) {
	demand(invitationsIn(path).length === 0, "AEP_TOKEN_FILE must name a file; put an invitation into AEP_TOKEN");
	let last = "";
	return () => {
		try {
			const text = readFile(path);
			const first = text.split("\n").map((line) => line.trim()).find((line) => line !== "" && !line.startsWith("#"));
			if (first) last = invitationsIn(text).length > 0 ? text : first;
		} catch (error) {
			if (last === "") throw error;
		}
		return last;
	};
}

/** Returns the login that "sluice login" or "sluice up" has saved. @param {string} url empty for the default */
function savedLogin(url) {
	if (!runtime) return undefined;
	const { env, platform } = runtime;
	const { isAbsolute, join } = runtime.getBuiltinModule("node:path");
	const usual = platform === "win32" ? env.LOCALAPPDATA : env.HOME && join(env.HOME, ".local", "state");
	const state = isAbsolute(env.XDG_STATE_HOME ?? "") ? env.XDG_STATE_HOME : usual;
	const path = state && join(state, "sluice", "logins.json");
	if (!path || !runtime.getBuiltinModule("node:fs").existsSync(path)) return undefined;
	const file = parse(readFile(path));
	const logins = file?.logins;
	demand(file?.version === 1 && Array.isArray(logins), `${path} is not a file of logins of version 1`);
	const isValid = logins.every((login) => isName(login?.url) && isSecure(login.url) && isToken(login.token));
	demand(isValid, `${path} has a login that "sluice login" does not save`);
	const login = logins.find((saved) => url === "" || saved.url === url);
	return login && { url: normalAddress(login.url), token: login.token, adapter_token: login.up === true ? login.token : login.adapter_token };
}

/** Returns when a signed token expires, in Unix milliseconds, or NaN. @param {string} token */
function expiryOf(token) {
	try {
		return parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")))?.exp * 1000;
	} catch {
		return NaN;
	}
}

// ---- Proxies (R4100 to R4102)

/** Reports whether a list in the form of NO_PROXY names an address. @param {string} list @param {string} host @param {number} port */
function isExempt(list, host, port) {
	const { BlockList, isIP } = /** @type {NodeJS.Process} */ (runtime).getBuiltinModule("node:net");
	return list.toLowerCase().split(/[\s,]+/).some((item) => {
		const [, network, bits] = /^(.+)\/(\d+)$/.exec(item) ?? [];
		const version = isIP(host);
		if (version > 0 && isIP(network) === version && Number(bits) <= (version === 4 ? 32 : 128)) {
			const family = version === 4 ? "ipv4" : "ipv6";
			const subnet = new BlockList();
			subnet.addSubnet(network, Number(bits), family);
			return subnet.check(host, family);
		}
		const name = item.replace(/^\*?\.|[[\]]/g, "");
		return item === "*" || [host, `${host}:${port}`].some((own) => name !== "" && `.${own}`.endsWith(`.${name}`));
	});
}

/** Returns a URL's host and port as a socket takes them. @param {URL} url */
const endpointOf = ({ hostname, port, protocol }) => ({ host: hostname.replace(/[[\]]/g, ""), port: Number(port) || (protocol === "https:" ? 443 : 80) });

/** Reports whether a host, as URL spells it, means this machine. That is wider than isLoopback, which lets a token travel unencrypted. @param {string} host */
const isLocal = (host) => /^((.+\.)?localhost\.?|127(\.\d+){3}|0\.0\.0\.0|::1?|::ffff:(7f\w\w:\w+|0:0))$/.test(host);

/**
 * Returns the proxy that the environment names for the relay. It returns false if the way must be direct, and undefined if nothing is said.
 * @param {URL} relay @returns {URL | false | undefined}
 */
function proxyFor(relay) {
	if (!runtime) return undefined;
	const { env } = runtime;
	const { host, port } = endpointOf(relay);
	if (isLocal(host) || isExempt(env.no_proxy || env.NO_PROXY || "", host, port)) return false;
	const given = relay.protocol === "https:" ? env.https_proxy || env.HTTPS_PROXY : env.http_proxy || env.HTTP_PROXY;
	if (!given) return undefined;
	// Unescaped, these characters would turn a part of the password into the host, or spoil the login.
	const unescaped = /[/\\?#]|%(?![\da-f]{2})/gi;
	const escaped = given.trim().replace(/^(\w+:\/\/)?(.*@)?/s, (_, scheme = "http://", login = "") => scheme + login.replace(unescaped, encodeURIComponent));
	return /^https?:/i.test(escaped) && URL.canParse(escaped) && new URL(escaped);
}

/** The options of a direct request or socket. Without them, Bun would send even a request for loopback to HTTP_PROXY. */
const directRoute = { proxy: false };

/**
 * Returns the dispatcher behind Node's fetch and WebSocket, which may come from any copy of undici in the program.
 * Version 8 has a new interface and a new key. Under the old key it leaves a wrapper, which an older Node needs around each of its dispatchers.
 * @returns {{dispatcher: any, Wrapper?: any}}
 */
function globalDispatcher() {
	void globalThis.Response; // loads Node's own undici
	const [old, current] = [1, 2].map((version) => /** @type {any} */ (globalThis)[Symbol.for(`undici.globalDispatcher.${version}`)]);
	if (parseInt(runtime?.versions.undici ?? "") >= 8) return { dispatcher: current };
	return old?.constructor?.name.includes("Dispatcher1Wrapper") ? { dispatcher: current, Wrapper: old.constructor } : { dispatcher: old };
}

/**
 * Has an Agent of undici connect, with the lookup and the other settings that the program has given it, and withdraws the request before it is written.
 * @param {any} agent @param {URL} relay @param {(hasOpened: boolean) => void} settle
 * @returns {import("node:net").Socket[]} those that the Agent has begun to open, if Node shows them
 */
function connectThrough(agent, relay, settle) {
	/** @param {(reason: Error) => void} abort */
	const start = (abort) => {
		settle(true);
		abort(new Error("only the connection was needed"));
	};
	// Only a network's error leads to the proxy. Any other, such as a refused certificate, is for the real request to report.
	const fail = (/** @type {any} */ error) => settle(!/^(E(?!RR_)[A-Z_]+|UND_ERR_CONNECT_TIMEOUT)$/.test(error?.code));
	const handler = {
		onRequestStart: (/** @type {any} */ controller) => start((reason) => controller.abort(reason)),
		onResponseError: (/** @type {unknown} */ _, /** @type {unknown} */ error) => fail(error),
		onResponseStart() {}, onResponseData() {}, onResponseEnd() {},
		// The interface of undici 6.
		onConnect: start, onError: fail, onHeaders() {}, onData() {}, onComplete() {},
	};
	/** @type {import("node:net").Socket[]} */
	const sockets = [];
	const collect = (/** @type {any} */ { socket }) => sockets.push(socket);
	const created = /** @type {NodeJS.Process} */ (runtime).getBuiltinModule("node:diagnostics_channel").channel("net.client.socket");
	created.subscribe(collect);
	try {
		agent.dispatch({ origin: relay.origin, path: healthPath(relay), method: "GET", headers: {} }, handler);
	} finally {
		created.unsubscribe(collect);
	}
	return sockets;
}

/** @param {URL} relay */
const healthPath = ({ pathname }) => `${pathname.replace(/\/$/, "")}/healthz`;

/** Fails unless a response to /healthz is the relay's (R50). @param {number | undefined} status @param {AsyncIterable<Uint8Array> | null} body */
async function demandHealth(status, body) {
	let text = "";
	for await (const chunk of body ?? []) {
		text += Buffer.from(chunk).toString();
		if (text.length > 4096) break;
	}
	if (status !== 200 || parse(text)?.ok !== true) throw new Error(`the answer to /healthz, with the status ${status}, is not the relay's`);
}

/** The milliseconds that a direct connection has to open, at first. */
const firstPatience = 2000;
/** The same while plain HTTP needs the proxy. Behind a firewall that drops packets, each request waits for it twice. */
const shortPatience = 300;

/** The proxy that the environment names for the relay. It is used only where no direct connection opens. */
class Detour {
	#node = /** @type {NodeJS.Process} */ (runtime);
	#isBun = "Bun" in globalThis;
	#patience = firstPatience;
	#neededProxy = false; // for the last plain request or socket, if nothing has failed since
	/** @type {Promise<boolean> | undefined} whether a direct connection opens; kept until something fails */
	#isDirect;
	/** @type {unknown} */
	#dispatcher;
	isUsed = false;

	/** @param {URL} proxy @param {URL} relay */
	constructor(proxy, relay) {
		this.proxy = proxy;
		this.relay = relay;
		this.name = `${proxy.hostname}:${endpointOf(proxy).port}`;
	}

	/** Returns the options that choose the way of one request or socket. @param {"fetch" | "socket"} use @param {AbortSignal} signal @returns {Promise<Json>} */
	async route(use, signal) {
		const isPlain = this.relay.protocol === "http:";
		const isBunsFetch = this.#isBun && use === "fetch";
		if (isBunsFetch && !isPlain) {
			this.isUsed = true;
			return this.#proxyRoute(); // left to itself, Bun would use it too, but misread its login
		}
		// Node's dispatcher is an Agent unless the program, or NODE_USE_ENV_PROXY, has chosen a way of its own.
		const kind = this.#isBun ? "Agent" : globalDispatcher().dispatcher?.constructor?.name;
		if (kind !== "Agent") {
			this.isUsed = kind === "EnvHttpProxyAgent";
			return {};
		}

		this.#isDirect ??= this.#opensDirectly();
		this.isUsed = !await this.#isDirect;
		if (!this.isUsed) return directRoute;
		if (!isPlain) return this.#proxyRoute();

		// The proxy would read the token, and a relay that restarts refuses connections just as a firewall does.
		// So the relay must be up, and then still be out of direct reach. That holds for this one request or socket.
		this.#isDirect = undefined;
		signal.throwIfAborted();
		await withChild(signal, (child) => within(isBunsFetch ? this.#probeByFetch(child) : this.#probeByTunnel(child), 10_000, child, "the request for /healthz"));
		this.#patience = firstPatience;
		this.isUsed = !await this.#opensDirectly();
		this.#patience = firstPatience; // the attempt has doubled it
		this.#neededProxy = this.isUsed;
		return this.isUsed ? this.#proxyRoute() : directRoute;
	}

	forget() {
		this.#isDirect = undefined;
		this.#neededProxy = false;
	}

	#proxyRoute() {
		if (this.#isBun) return { proxy: this.proxy.href };
		if (!this.#dispatcher) {
			const { dispatcher: { constructor: Agent }, Wrapper } = globalDispatcher();
			const agent = new Agent({
				connect: (/** @type {unknown} */ _, /** @type {Function} */ done) => void this.#tunnel().then((socket) => done(null, socket), (error) => done(error, null)),
			});
			this.#dispatcher = Wrapper ? new Wrapper(agent) : agent;
		}
		return { dispatcher: this.#dispatcher };
	}

	/** Reports whether a direct connection opens. It sends no request, so none can reach the relay twice. @returns {Promise<boolean>} */
	async #opensDirectly() {
		const result = deferred();
		const sockets = this.#isBun
			? [this.#node.getBuiltinModule("node:net").connect(endpointOf(this.relay)).on("error", () => result.resolve(false))]
			: connectThrough(globalDispatcher().dispatcher, this.relay, result.resolve);
		for (const socket of sockets) socket.on("connect", () => result.resolve(true));
		const deadline = new Deadline(this.#neededProxy ? shortPatience : this.#patience, () => {
			this.#patience = Math.min(2 * this.#patience, 8000); // the direct way may only be slow
			result.resolve(false);
		});
		const hasOpened = await result.promise;
		deadline.clear();
		if (this.#isBun) sockets[0].destroy();
		// An Agent would go on connecting, and keep the process alive. It notices only an end with an error.
		else if (!hasOpened) sockets.forEach((socket) => socket.destroy(Object.assign(new Error("no connection opens"), { code: "ETIMEDOUT" })));
		return hasOpened;
	}

	/** Fails unless the relay answers through a tunnel. It sends no token. @param {AbortSignal} signal */
	async #probeByTunnel(signal) {
		const socket = await this.#tunnel();
		const answered = deferred();
		const options = { createConnection: () => socket, path: healthPath(this.relay), headers: { Host: this.relay.host, "Cache-Control": "no-cache" } };
		this.#node.getBuiltinModule("node:http").get(options, answered.resolve).on("error", answered.reject);
		onAbort(signal, () => socket.destroy());
		const response = await answered.promise;
		await demandHealth(response.statusCode, response);
	}

	/** The same for Bun's fetch, which needs no tunnel for plain HTTP. A proxy may allow only one of the two. @param {AbortSignal} signal */
	async #probeByFetch(signal) {
		const { status, body } = await fetch(this.relay.origin + healthPath(this.relay), { signal, redirect: "manual", headers: { "Cache-Control": "no-cache" }, ...this.#proxyRoute() });
		await demandHealth(status, /** @type {any} */ (body));
	}

	/** Opens a connection to the relay with CONNECT. */
	async #tunnel() {
		const { proxy, relay } = this;
		const { unescape } = this.#node.getBuiltinModule("node:querystring");
		const { host, port } = endpointOf(relay);
		const path = `${relay.hostname}:${port}`;
		const login = Buffer.from(`${unescape(proxy.username)}:${unescape(proxy.password)}`).toString("base64");
		const headers = { Host: path, ...(proxy.username && { "Proxy-Authorization": `Basic ${login}` }) };
		const serverName = (/** @type {string} */ name) => (this.#node.getBuiltinModule("node:net").isIP(name) ? "" : name);
		const own = endpointOf(proxy);
		const { request } = proxy.protocol === "https:" ? this.#node.getBuiltinModule("node:https") : this.#node.getBuiltinModule("node:http");
		const options = { ...own, servername: serverName(own.host), method: "CONNECT", path, headers, agent: false, timeout: 10_000 };
		const opened = deferred();
		const asking = request(options).on("error", opened.reject).on("connect", (...both) => opened.resolve(both));
		asking.on("timeout", () => asking.destroy(new Error("the proxy does not answer"))).on("socket", (socket) => socket.unref()).end();
		const [{ statusCode }, socket] = await opened.promise;
		if (statusCode !== 200) {
			socket.destroy();
			const message = `the proxy answers ${statusCode}`;
			throw Object.assign(new Error(message), { code: message }); // of a cause in fetch, describe shows only the code
		}
		socket.setTimeout(0).setNoDelay().ref();
		if (relay.protocol === "http:") return socket;

		const secured = deferred();
		const secure = this.#node.getBuiltinModule("node:tls").connect({ socket, host, servername: serverName(host), ALPNProtocols: ["http/1.1"] }, secured.resolve);
		const deadline = new Deadline(10_000, () => secure.destroy(new Error("the TLS handshake takes too long")));
		secure.on("error", secured.reject);
		await secured.promise.finally(() => deadline.clear());
		return secure;
	}
}

// ---- Connections (R2757)

/** A response other than a success. Retry decides whether it is final. */
class HTTPError extends Error {
	/** @param {Response} response @param {string} body */
	constructor({ status, headers }, body) {
		super();
		const json = parse(body);
		this.status = status;
		this.code = isName(json?.error) ? json.error : "";
		this.isRelays = isRelays(status, headers, json);
		this.wait = retryAfter(headers);
		const target = headers.get("Location")?.split("?")[0] ?? "an address that the browser hides";
		if (status < 400) this.message = `it redirects to ${target}, and no request follows that: use the relay's own address`;
		else this.message = `the server answers ${status}: ${String(json?.detail ?? body).trim().slice(0, 500)}`;
	}
}

/** Reports whether a refusal has the relay's own form. @param {number} status @param {Headers} headers @param {Json | undefined} json its body */
function isRelays(status, headers, json) {
	if ((status === 401 || status === 403) && isName(json?.error) && isName(json.detail)) return true;
	const allowsPages = !runtime || headers.get("Access-Control-Allow-Origin") === "*"; // a page cannot read that header
	return [400, 403, 426].includes(status) && headers.get("Content-Type") === "text/plain; charset=utf-8" && allowsPages;
}

/** Returns the milliseconds that Retry-After asks for, plus a random part, or 0 (R3343). @param {Headers} headers */
function retryAfter(headers) {
	const value = headers.get("Retry-After") ?? "";
	const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - Date.now();
	return boundedWait(ms) * (1 + Math.random() / 2);
}

/** @param {unknown} ms as a server has named it */
const boundedWait = (ms) => Math.min(Math.max(Number(ms) || 0, 0), 30_000);
/** Returns how long a connection may be silent, or 0 unless the relay has confirmed a heartbeat (R3340). @param {unknown} heartbeat */
const patienceFor = (heartbeat) => 2.5 * boundedWait(heartbeat);

/** Returns the milliseconds that a message may take while its progress cannot be seen: 64 kbit/s. @param {number} bytes */
const slowestTime = (bytes) => bytes / 8;

/** A token is refused or unusable. That is final only for a fixed one. */
class Denial extends Error {
	/** @param {string} message */
	constructor(message, code = "") {
		super(message);
		this.code = code;
	}
}

/** An open socket has ended, or a stream has not opened. */
class Disconnect extends Error {
	closeCode = 0;
	/** The client has given up waiting for a pong. */
	lacksPong = false;
	/** The client has given up a socket that had worked. A long message may have been under way. */
	wasSilent = false;

	/** @param {string} message @param {number} wait how long the server has asked the client to stay away */
	constructor(message, wait = 0) {
		super(message);
		this.wait = wait;
	}
}

/** The relay's address and tokens, and what all parts of a client share. */
class Relay {
	/** @type {api.Options["token"]} */
	#source;
	#login;
	hasAnswered = false;
	host = runtime?.getBuiltinModule("node:os").hostname() ?? "browser";

	/** @param {api.Options} options */
	constructor({ url, token, agent = "client", timeout = 30_000, heartbeat = 5000, onProblem = (error) => console.warn(`sluice: ${error.message}`) }) {
		demand(isName(agent), "agent must be a name");
		demand(isPositive(timeout), "timeout must be a positive number of milliseconds");
		demand(isPositive(heartbeat), "heartbeat must be a positive number of milliseconds");
		const env = runtime?.env ?? {};
		const given = url || env.SLUICE_URL;
		const address = given ? normalAddress(given) : "";
		this.#source = token || env.AEP_TOKEN?.trim();
		if (this.#source) {
			this.#login = loginOf(typeof this.#source === "function" ? "" : this.#source, address);
		} else if (env.AEP_TOKEN_FILE) {
			this.#source = tokenFile(env.AEP_TOKEN_FILE);
			const first = this.#source();
			demand(first || address, `${env.AEP_TOKEN_FILE} holds no token`); // an invitation would choose the address
			this.#login = loginOf(first, address);
		} else {
			this.#login = savedLogin(address) ?? loginOf("", address);
		}
		const servedFrom = /^https?:/.test(import.meta.url) ? new URL(".", import.meta.url).href : "127.0.0.1:8787";
		this.url = this.#login.url || normalAddress(servedFrom);
		this.renews = typeof this.#source === "function";
		this.hasToken = this.renews || this.#login.token !== "";
		this.agent = agent;
		this.source = `aep://${encodeURIComponent(this.host)}/agent/${encodeURIComponent(agent)}`;
		this.timeout = timeout;
		this.heartbeat = Math.ceil(Math.min(heartbeat, 25_000));
		const proxy = proxyFor(new URL(this.url));
		this.skipsProxies = proxy === false;
		this.detour = proxy ? new Detour(proxy, new URL(this.url)) : undefined;
		/** @param {api.SluiceError} error */
		this.report = (error) => void Promise.resolve(error).then(onProblem).catch((failure) => {
			console.warn(`sluice: onProblem failed for "${error.message}":`, failure);
		});
	}

	/** @param {TokenUse} use @param {AbortSignal} signal @returns {Promise<string>} */
	async token(use, signal) {
		if (typeof this.#source !== "function") return this.#login[use];
		const text = Promise.resolve().then(this.#source).catch((error) => {
			throw new Error(`the token function failed: ${describe(error)}`);
		});
		const given = await within(text, this.timeout, signal, "the token function");
		try {
			return loginOf(given, this.url)[use];
		} catch (error) {
			throw new Denial(describe(error)); // it may be half written
		}
	}

	/** Returns the options that choose the way to the relay. @param {"fetch" | "socket"} use @param {AbortSignal} signal @returns {Promise<Json>} */
	async route(use, signal) {
		return this.skipsProxies ? directRoute : (this.detour?.route(use, signal) ?? {});
	}

	/** Returns the start of a message about an outage. */
	unreachable() {
		return `cannot reach the relay at ${this.url}${this.detour?.isUsed ? ` through the proxy ${this.detour.name}` : ""}`;
	}

	/** Returns a successful response. @param {string} path @param {string} token @param {AbortSignal} signal */
	async get(path, token, signal, accept = "application/json") {
		const headers = { Accept: accept, ...(token && { Authorization: `Bearer ${token}` }) };
		/** @param {Json} route */
		const request = (route, ms = 10_000) => within(fetch(this.url + path, { headers, signal, redirect: "manual", cache: "no-store", ...route }), ms, signal, "the request");
		// If the proxy has failed its probe, a fetch that the program has replaced may still know a way.
		const lastResort = (/** @type {unknown} */ proxysError) => request(directRoute, firstPatience).catch(() => Promise.reject(proxysError));
		const response = await this.route("fetch", signal).then(request, lastResort);
		if (!response.ok) throw new HTTPError(response, await within(response.text(), 10_000, signal, "the request"));
		return response;
	}

	/**
	 * Returns the text of a response, for as long as its bytes keep coming (R4096).
	 * @param {string} path @param {string} token @param {AbortSignal} signal @param {(length: number) => void} [onProgress]
	 */
	read(path, token, signal, onProgress) {
		return withChild(signal, async (child) => {
			const { body } = await this.get(path, token, child);
			const reader = body?.getReader();
			const decoder = new TextDecoder();
			let text = "";
			while (reader) {
				const { value, done } = await within(reader.read(), 10_000, child, "a pause in the response");
				text += decoder.decode(value, { stream: !done });
				if (done) break;
				if (text.length > 64 * MiB) throw new Error("the response is over 64 MiB");
				onProgress?.(text.length);
			}
			return text;
		});
	}
}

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
function dial(relay, token, route) {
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

/** One WebSocket. It greets the relay, answers its pings, and notices silence (R3340 to R3342). */
class Connection {
	#end = deferred();
	#disconnect = new Disconnect("the connection has ended");
	#watchdog;
	#patience = 10_000;
	/** @type {("caller" | "check")[]} who waits for each pong */
	#pings = [];
	#isOpen = false;
	#isGreeted = false;
	#awaitsCommand = false;
	#received = 0; // bytes
	#greetedAt = 0;
	#heartbeatAt = 0;
	/** In milliseconds, as the hellos have taken. */
	roundTrip = 0;

	/**
	 * @param {Relay} relay @param {TokenUse} use @param {"publish" | "control" | "observe"} right @param {AbortSignal} signal
	 * @param {number} stretch multiplies the time limits
	 */
	static async open(relay, use, right, signal, stretch = 1) {
		const route = await relay.route("socket", signal);
		const token = await relay.token(use, signal);
		signal.throwIfAborted();
		return new Connection(relay, token, right, dial(relay, token, route), stretch);
	}

	/** @param {Relay} relay @param {string} token @param {string} right @param {ReturnType<typeof dial>} link @param {number} stretch */
	constructor(relay, token, right, link, stretch) {
		this.relay = relay;
		this.token = token;
		this.right = right;
		this.stretch = stretch;
		this.link = link;
		this.#watchdog = new Deadline(this.#patience, () => {
			const silence = new Disconnect("the connection is silent");
			silence.lacksPong = this.#pings.includes("caller");
			silence.wasSilent = this.#isGreeted;
			this.#end.reject(silence);
		});
	}

	/**
	 * Passes each message to receive until that returns a result. It fails when the connection ends.
	 * @template T @param {Json} capabilities @param {AbortSignal} signal
	 * @param {(message: Json, text: string) => T | void} receive The relay's hello comes first.
	 * @returns {Promise<T>}
	 */
	async converse(capabilities, signal, receive) {
		const { socket, hangUp } = this.link;
		socket.onopen = () => this.#greet(capabilities);
		socket.onmessage = ({ data }) => {
			try {
				const message = parse(data) ?? {};
				const result = this.#hear(message) ? receive(message, data) : undefined;
				if (result !== undefined) this.#end.resolve(result);
			} catch (error) {
				socket.onmessage = null;
				this.#end.reject(error);
			}
		};
		socket.onerror = () => this.#end.resolve(); // Node 22 fires no close after it
		socket.onclose = ({ code }) => {
			this.#disconnect.closeCode = code;
			this.#end.resolve();
		};
		const forgetAbort = onAbort(signal, () => this.#end.reject(signal.reason));
		const forgetWake = onWake(() => this.#check());
		const meter = setInterval(() => this.#noteBytes(), 500);
		const result = await this.#end.promise.finally(() => {
			forgetAbort();
			forgetWake();
			clearInterval(meter);
			this.#watchdog.clear();
			Object.assign(socket, { onopen: null, onmessage: null, onerror: null, onclose: null });
			hangUp();
		});
		if (result !== undefined) return result;
		if (this.#isOpen) throw this.#disconnect;
		// A WebSocket hides why its handshake failed, so ask over HTTP. Without a token, use a route that checks the origin too.
		await this.relay.read(this.token ? "/.well-known/aep" : "/connections", this.token, signal);
		throw new Error("the WebSocket handshake has failed");
	}

	/** @param {string} text */
	send(text) {
		this.link.socket.send(text);
	}

	/** @param {"caller" | "check"} waiter */
	ping(waiter = "caller") {
		this.send(`{"type":"ping","t":${Date.now()}}`);
		this.#pings.push(waiter);
		if (this.#pings.length === 1) this.#watchdog.shorten(this.#limit());
	}

	endStretch() {
		this.stretch = 1;
		this.#watchdog.shorten(this.#limit());
	}

	#check() {
		if (!this.#isGreeted) return;
		if (!this.#pings.includes("check")) this.ping("check");
		this.#watchdog.shorten(3000);
	}

	#limit() {
		if (this.#awaitsCommand && this.#received === 0) return slowestTime(MiB);
		const patience = this.#pings.length > 0 ? Math.min(this.#patience, 10_000) : this.#patience;
		return Math.min(patience * this.stretch, this.right === "observe" ? 600_000 : 60_000);
	}

	/** A WebSocket shows only whole messages, but a part of one is no silence either (R4095). */
	#noteBytes(hasMessage = false) {
		const received = this.link.received?.() ?? 0;
		const hasGrown = this.#isGreeted && received > this.#received;
		this.#received = received;
		if (hasGrown || hasMessage) this.#watchdog.reset(this.#limit());
	}

	/** A heartbeat that comes on time shows that no long message holds a reader up any more. */
	#noteHeartbeat() {
		const intervals = 2.5 * (performance.now() - this.#heartbeatAt) / this.#patience;
		this.#heartbeatAt = performance.now();
		if (this.right === "observe" && intervals > 0.5 && intervals < 1.5) this.stretch = 1;
	}

	/** @param {Json} capabilities */
	#greet(capabilities) {
		const { agent, host: instance, heartbeat } = this.relay;
		const role = this.right === "publish" ? "emitter" : "consumer";
		const experimental = { ...capabilities.experimental, heartbeat_ms: heartbeat };
		this.#isOpen = true;
		this.#greetedAt = performance.now();
		this.send(JSON.stringify({ type: "hello", versions: ["0.1"], role, identity: { agent, instance }, capabilities: { ...capabilities, experimental } }));
	}

	/** Reports whether the caller gets the message too. @param {Json} message */
	#hear(message) {
		if (!this.#isGreeted) this.#checkHello(message);
		if (message.type === "ping") this.send(JSON.stringify({ type: "pong", t: message.t }));
		if (message.type === "ping") this.#noteHeartbeat();
		if (message.type === "closing") this.#disconnect.wait = boundedWait(message.retry_ms);
		const waiter = message.type === "pong" ? this.#pings.shift() : undefined;
		this.#awaitsCommand = message.type === "sender"; // its command is the next message
		this.#noteBytes(true);
		return waiter !== "check";
	}

	/** @param {Json} message the first on a socket */
	#checkHello({ type, code, detail, capabilities, retry_ms: wait }) {
		if (type !== "hello") throw new Disconnect(`the relay does not accept the connection: ${detail ?? code ?? type}`, boundedWait(wait));
		const { may, heartbeat_ms: heartbeat } = capabilities?.experimental ?? {};
		if (Array.isArray(may) && !may.includes(this.right)) throw new Denial(`the token lacks the right "${this.right}"`, "unauthorized");
		this.#isGreeted = true;
		this.#heartbeatAt = performance.now();
		this.roundTrip = this.#heartbeatAt - this.#greetedAt;
		this.#patience = patienceFor(heartbeat) || 60_000; // an older relay pings every 25 s
		this.relay.hasAnswered = true;
	}
}

/** Runs work with a signal that aborts with the parent, or afterwards. @template T @param {AbortSignal} parent @param {(signal: AbortSignal) => Promise<T>} work */
async function withChild(parent, work) {
	const child = new AbortController();
	const forget = onAbort(parent, () => child.abort(parent.reason));
	try {
		return await work(child.signal);
	} finally {
		forget();
		child.abort();
	}
}

/** Reports whether an error frame refuses what would pass later. Older relays say so only in words (R2420). @param {Json} frame */
function isTemporary({ temporary, code, detail }) {
	if (typeof temporary === "boolean") return temporary;
	return code === "unavailable" || (code === "limit-exceeded" && /per second|are waiting/.test(detail));
}

/** Decides whether to try again after a failure, and when. */
class Retry {
	#failures = 0;
	#relay;
	#onRevoked;
	/** @type {Set<api.ErrorKind>} in this outage */
	#reported = new Set();
	/** @type {{code: string, since: number} | undefined} set while each attempt fails for its token */
	denial;
	/** Of the latest failure, if nothing has succeeded since. */
	cause = "";
	/** Multiplies the time limits of a reader's next socket (R4095). */
	stretch = 1;

	/** @param {Relay} relay @param {(error: SluiceError) => void} [onRevoked] Without it, tokens that are refused for the timeout are final. */
	constructor(relay, onRevoked) {
		this.#relay = relay;
		this.#onRevoked = onRevoked;
	}

	succeeded() {
		this.#failures = 0;
		this.#reported.clear();
		this.denial = undefined;
		this.cause = "";
	}

	nextDelay() {
		this.#failures++;
		return Math.min(50 * 2 ** this.#failures, 5000) * (0.5 + Math.random() / 2);
	}

	/** Waits until the next attempt is due, or throws the final error. @param {unknown} error @param {AbortSignal} signal */
	async after(error, signal) {
		signal.throwIfAborted();
		if (error instanceof SluiceError) throw error;
		this.cause = describe(error);
		this.#relay.detour?.forget();
		const failure = error instanceof HTTPError ? this.#judge(error) : error;
		if (failure instanceof Denial) this.#noteDenial(failure);
		else this.denial = undefined;

		const problem = this.failure("; retrying");
		if (!this.#reported.has(problem.kind)) this.#relay.report(problem);
		this.#reported.add(problem.kind);
		await this.pause(error instanceof HTTPError || error instanceof Disconnect ? error.wait : 0, signal);
	}

	/** @param {number} asked the least time, as a server has named it @param {AbortSignal} signal */
	async pause(asked, signal) {
		await Promise.all([sleep(asked, signal), backOff(this.nextDelay(), signal)]);
	}

	/** Throws if a response is final, and returns a Denial if it refuses the token. @param {HTTPError} error */
	#judge({ status, code, message, isRelays }) {
		if (status >= 500 || status === 408 || status === 429) return undefined;
		if (this.#relay.hasAnswered && !isRelays) return undefined; // a proxy has lost the relay
		if (status === 401 || status === 403) return new Denial(message, code);
		if (status < 400) throw new SluiceError("unreachable", `${this.#relay.unreachable()}: ${message}`);
		const isProxys = !isRelays && this.#relay.detour?.isUsed;
		throw new SluiceError("refused", isProxys ? `${this.#relay.unreachable()}: ${message}` : message, status === 400 ? "invalid-filter" : code);
	}

	/** @param {Denial} denial */
	#noteDenial({ code }) {
		const since = this.denial?.since ?? performance.now();
		this.denial = { code, since };
		if (!this.#relay.renews) throw this.failure();
		if (performance.now() - since < this.#relay.timeout) return;
		if (!this.#onRevoked) throw this.failure();
		this.#onRevoked(this.failure());
	}

	/** Repeats an attempt until it returns. @template T @param {AbortSignal} signal @param {() => Promise<T>} attempt */
	async run(signal, attempt) {
		for (;;) {
			try {
				return await attempt();
			} catch (error) {
				await this.after(error, signal);
			}
		}
	}

	/** Returns the error for a call that cannot wait any longer. */
	failure(suffix = "") {
		if (this.denial) return new SluiceError("unauthorized", this.cause + suffix, this.denial.code);
		return new SluiceError("unreachable", `${this.#relay.unreachable()}: ${this.cause || "it does not answer"}${suffix}`);
	}
}

// ---- Publishing (R2754 to R2756, R4090 to R4094)

/**
 * @typedef {object} Entry The text of an event or a release, and its place in the queue.
 * @property {string} id
 * @property {string} type
 * @property {string} text
 * @property {number} size
 * @property {unknown} session
 * @property {boolean} goesAhead a person or a command waits for it (R4090)
 * @property {number} ticket counts the entries in the order in which they were queued
 * @property {number} queuedAt
 * @property {boolean} [isQueued]
 * @property {number} [oversized] how often a socket was closed with 1009 while it alone was under way
 * @property {(refusal?: SluiceError) => void} [settled]
 */

/** @param {Json} event @returns {Entry} */
function entryOf(event, text = stringify(event)) {
	const { id, type, session } = event;
	demand(isName(id) && isName(type) && type.includes("."), "an event needs an id, and a type with a dot");
	demand(!isCommand(type), `${type} is a command: send it with command()`);
	const size = Math.max(bytesOf(text), 256);
	demand(size <= MiB, `the event ${type} has ${size} bytes, and the limit is 1 MiB`);
	const goesAhead = /^(attention\.(requested|answered|resolved|timeout)|control\.(accepted|rejected))$/.test(type);
	return { id, type, text, size, session, goesAhead, ticket: 0, queuedAt: 0 };
}

/** @param {string} session @returns {Entry} */
function releaseOf(session, goesAhead = false) {
	const text = JSON.stringify({ type: "release", session });
	return { id: "", type: "release", text, size: text.length, session, goesAhead, ticket: 0, queuedAt: 0 };
}

/** @param {Entry} entry */
const isEvent = ({ type }) => type !== "release";

/**
 * Returns entries in the order in which to write them (R4090). One that goes ahead takes its session's earlier entries along.
 * The fewer bytes those are, the sooner it goes, so that no question waits for the backlog of another.
 * @param {Entry[]} entries
 */
function prioritized(entries) {
	/** @type {Map<unknown, {bytes: number, before: Entry[]}>} by session */
	const backlogs = new Map();
	/** @type {Map<Entry, number>} */
	const ranks = new Map();
	/** @type {Entry[]} */
	const freeReleases = [];
	let overtaking = 0;
	for (const entry of entries) {
		const backlog = backlogs.get(entry.session) ?? { bytes: 0, before: [] };
		backlogs.set(entry.session, backlog);
		if (!isEvent(entry) && backlog.bytes === 0) freeReleases.push(entry);
		backlog.bytes += entry.size;
		backlog.before.push(entry);
		if (!entry.goesAhead) continue;
		overtaking++;
		for (const each of backlog.before.splice(0)) ranks.set(each, backlog.bytes);
	}
	// A session that goes ahead may need the claim that a release frees (R3354).
	for (const release of freeReleases.slice(0, overtaking)) ranks.set(release, 0);
	const ahead = [...ranks].sort(([, a], [, b]) => a - b).map(([entry]) => entry);
	return ahead.concat(entries.filter((entry) => !ranks.has(entry)));
}

const firstWindowBytes = 16 << 10;

/**
 * Bounds the bytes in flight by what a connection has lately confirmed in a second and a round trip (R4091).
 * Older confirmations fade. While the link has room, each round trip nearly doubles the window.
 */
class SendWindow {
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

/** The relay holds a socket's input behind more than eight unanswered pings, and a check needs one. */
const maxBatches = 7;

/** The refusals that one flush fails with. */
class Refusals {
	/** @type {SluiceError | undefined} */
	first;
	count = 0;

	/** @param {SluiceError | undefined} refusal */
	add(refusal, count = 1) {
		this.first ??= refusal;
		this.count += count;
	}

	throwIfAny() {
		const { first, count } = this;
		if (first) throw count > 1 ? new SluiceError("refused", `${first.message} (and ${count - 1} more)`, first.reason) : first;
	}
}

/** @typedef {{last: number, refusals?: Refusals, done: ReturnType<typeof deferred>}} Flush A call that waits for the tickets up to last. */

/** The events that the relay has not confirmed. A pong confirms the events before its ping, which form a batch. */
class Outbox {
	/** @type {Entry[]} in the order of writing */
	queue = [];
	#bytes = 0;
	#tickets = 0;
	#awaitedTicket = 0; // a caller waits for the tickets up to this one
	#isSorted = true;
	#progressAt = 0; // when an entry was last settled
	#slowedAt = -Infinity; // when that was last reported
	#limitedUntil = 0;
	/** @type {Entry | undefined} the last that was under way at a close with 1009 */
	#lastSuspect;
	/** @type {Set<Flush>} */
	#flushes = new Set();
	#unheard = new Refusals(); // no flush has waited for them
	/** Multiplies a connection's time limits, because a relay that holds it back may be silent too (R3341). */
	stretch = 1;
	/** Whether the latest relay has announced the frame. */
	canRelease = false;
	/** @type {unknown} */
	failure;

	// These belong to the current connection.
	/** @type {Connection | undefined} */
	#connection;
	#written = 0; // entries at the start of the queue
	#unpinged = 0; // the last of those
	#writtenBytes = 0;
	#unpingedBytes = 0;
	/** @type {{count: number, bytes: number, at: number}[]} count is 0 for a batch that will be sent again */
	#batches = [];
	#needsPing = false;
	#window = new SendWindow(0);
	#attachedAt = 0;
	#namedLimit = "";
	/** @type {Map<string, Json>} the error frames since the last pong, by cause */
	#errors = new Map();
	/** @type {Timer} */
	#lazyPing;
	/** @type {Timer} */
	#pause;

	/** @param {Relay} relay @param {number} maxPending @param {Retry} retry */
	constructor(relay, maxPending, retry) {
		demand(isPositive(maxPending), "maxPending must be a positive number of bytes");
		this.relay = relay;
		this.maxPending = maxPending;
		this.retry = retry;
	}

	/** Reports whether the client may still add its own events, which can exceed maxPending. */
	hasReserve() {
		return this.#bytes < this.maxPending + MiB;
	}

	/** Counts text that waits in a writer as queued. A negative number gives the room back. @param {number} bytes */
	hold(bytes) {
		this.#bytes += bytes;
	}

	/** Waits until the queued events are settled. Their refusals are left to the next flush. */
	async drain() {
		if (this.queue.length > 0) await this.#waitFor(this.#tickets);
	}

	/** @param {{size: number, type: string}} entry */
	checkRoom({ size, type }) {
		if (this.failure) throw this.failure;
		demand(size <= this.maxPending, `the event ${type} has ${size} bytes, which is more than maxPending`);
		if (this.#bytes + size <= this.maxPending) return;
		this.#confirmSoon();
		const advice = this.retry.cause ? this.retry.failure().message : "await flush() between bursts";
		throw new SluiceError("full", `${this.queue.length} unconfirmed events fill maxPending; ${advice}`);
	}

	/** @param {Entry} entry */
	add(entry) {
		if (this.queue.length === 0) this.#window.refill();
		entry.isQueued = true;
		entry.ticket = ++this.#tickets;
		entry.queuedAt = performance.now();
		this.#bytes += entry.size;
		this.#isSorted &&= !entry.goesAhead;
		this.queue.push(entry);
		this.#write();
	}

	/** @param {Connection} connection @param {Entry[]} again confirmed events that the relay may have lost */
	attach(connection, again) {
		for (const entry of again) {
			entry.isQueued = true;
			this.#bytes += entry.size;
		}
		this.queue = again.concat(this.queue);
		this.#isSorted = false;
		this.#connection = connection;
		this.#window = new SendWindow(connection.roundTrip);
		this.#attachedAt = performance.now();
		this.retry.denial = undefined;
		if (this.queue.length === 0) this.#ping(); // only a pong ends the outage
		this.#write();
	}

	/** @param {unknown} why the connection has ended */
	detach(why) {
		if (why instanceof Disconnect && why.lacksPong) this.stretch = Math.min(2 * this.stretch, 32);
		if (why instanceof Disconnect && why.closeCode === 1009) this.#noteOversized();
		clearTimeout(this.#lazyPing);
		clearTimeout(this.#pause);
		this.#pause = undefined;
		this.#connection = undefined;
		this.#rewind();
		this.#batches = [];
		this.#namedLimit = "";
		this.#errors.clear();
	}

	#rewind() {
		this.#written = 0;
		this.#writtenBytes = 0;
		this.#unpinged = 0;
		this.#unpingedBytes = 0;
		this.#needsPing = false;
		this.#isSorted = false;
	}

	/** A proxy does not say which message was too large, so those under way are sent again one by one. */
	#noteOversized() {
		if (!this.#lastSuspect?.isQueued) this.#lastSuspect = this.queue[this.#written - 1];
		if (this.#written !== 1) return;
		const [entry] = this.queue;
		entry.oversized = (entry.oversized ?? 0) + 1;
		if (entry.oversized < 3) return;
		const detail = `its ${entry.size} bytes are too large for the relay or a proxy, which closes the connection with 1009`;
		this.#settle(1, new Map([[entry.id, { code: "limit-exceeded", detail }]]));
	}

	#write() {
		if (!this.#connection || this.#pause) return;
		// After a temporary refusal, only a single event under way keeps the order (R2421).
		const isLimited = performance.now() < this.#limitedUntil || this.#lastSuspect?.isQueued;
		const hasRoom = () => (isLimited ? this.#batches.length + this.#unpinged === 0 : this.#writtenBytes === 0 || this.#writtenBytes < this.#window.bytes);
		const batchBytes = Math.min(this.#window.bytes / (maxBatches - 1), MiB / 2);
		while (this.#written < this.queue.length && hasRoom()) {
			this.#sort();
			const entry = this.queue[this.#written];
			// A large event must not hold up the confirmation of those before it.
			if (entry.size > batchBytes) this.#endBatch();
			if (isEvent(entry) || this.canRelease) this.#connection.send(entry.text);
			this.#written++;
			this.#writtenBytes += entry.size;
			this.#unpinged++;
			this.#unpingedBytes += entry.size;
			this.#needsPing ||= isLimited || entry.type === "attention.requested" || entry.ticket <= this.#awaitedTicket;
			if (this.#unpingedBytes >= batchBytes) this.#endBatch();
			else if (this.#unpinged === 1) this.#lazyPing = later(100, () => this.#endBatch());
		}
		if (this.#needsPing || this.#written < this.queue.length) this.#endBatch();
	}

	#sort() {
		if (this.#isSorted) return;
		this.#isSorted = true;
		// A question that passed too many sessions would become the quietest claim, which a relay at its limit drops (R3354).
		const passed = new Set();
		let start = this.queue.length;
		while (start > this.#written && passed.size < claimsPerRepeat) passed.add(this.queue[--start].session);
		if (passed.size > 1) this.queue = this.queue.concat(prioritized(this.queue.splice(start)));
	}

	/** Sends the ping for what is written, now or after the next pong. */
	#endBatch() {
		this.#needsPing = this.#unpinged > 0;
		if (this.#needsPing && this.#batches.length < maxBatches) this.#ping();
	}

	#ping() {
		clearTimeout(this.#lazyPing);
		this.#connection?.ping();
		this.#batches.push({ count: this.#unpinged, bytes: this.#unpingedBytes, at: performance.now() });
		this.#unpinged = 0;
		this.#unpingedBytes = 0;
		this.#needsPing = false;
	}

	#confirmSoon() {
		this.#awaitedTicket = this.#tickets;
		this.#endBatch();
	}

	/** @param {Json} frame */
	noteError(frame) {
		const { code, cause, detail = code } = frame;
		if (isName(cause)) this.#errors.set(cause, frame);
		else if (code === "bad-json" || code === "invalid-event") this.#refuse("an event", frame);
		else this.relay.report(new SluiceError(code === "unauthorized" ? code : "refused", `the relay says: ${detail}`, code));
	}

	/** @param {Json} frame */
	notePong({ slowed }) {
		const { count, bytes, at } = this.#batches.shift() ?? { count: 0, bytes: 0, at: performance.now() };
		const errors = this.#errors;
		this.#errors = new Map();
		if (isName(slowed)) this.#namedLimit = slowed.slice(0, 500);
		this.#window.confirm(bytes, at);
		if (this.#written === this.queue.length) this.#window.refill();

		const postponed = this.queue.slice(0, count).findIndex(({ id }) => isTemporary(errors.get(id) ?? {}));
		this.#settle(postponed < 0 ? count : postponed, errors);
		if (postponed >= 0) this.#goBack(errors.get(this.queue[0].id)?.detail);
		if (this.queue.length === 0) {
			this.retry.succeeded();
			this.stretch = 1;
			this.#namedLimit = "";
			this.#connection?.endStretch();
		}
		if (this.#needsPing) this.#endBatch();
		this.#write();
	}

	/** Tells the program that its events get through, but late (R4094). An outage has its own report. @param {Entry} entry just settled */
	#noteWait(entry) {
		const now = this.#progressAt;
		const waited = now - Math.max(entry.queuedAt, this.#attachedAt);
		if (waited <= 5000 || now - this.#slowedAt < 60_000) return;
		this.#slowedAt = now;
		const cause = this.#namedLimit || "the link or the relay takes them more slowly than they come";
		this.relay.report(new SluiceError("slowed", `events wait ${Math.round(waited / 1000)} s for the relay's confirmation: ${cause}`));
	}

	/** Removes the first entries, as confirmed or refused. @param {number} count @param {Map<string, Json>} errors by ID */
	#settle(count, errors) {
		if (count === 0) return;
		this.#written -= count;
		this.#progressAt = performance.now();
		this.retry.succeeded();
		for (const entry of this.queue.splice(0, count)) {
			const error = errors.get(entry.id);
			const refusal = error && this.#refuse(`the event ${entry.type} (${entry.id})`, error, entry);
			entry.isQueued = false;
			this.#bytes -= entry.size;
			this.#writtenBytes -= entry.size;
			if (!refusal) this.#noteWait(entry);
			entry.settled?.(refusal);
		}
		if (this.#flushes.size === 0) return;
		const oldest = this.queue.reduce((least, { ticket }) => Math.min(least, ticket), Infinity);
		for (const flush of this.#flushes) {
			if (flush.last >= oldest) continue;
			this.#flushes.delete(flush);
			flush.done.resolve();
		}
	}

	/** Sends the whole queue again after a pause, and ignores the answers to what is under way. @param {string} cause */
	#goBack(cause) {
		if (this.#unpinged > 0) this.#ping();
		for (const batch of this.#batches) batch.count = 0;
		this.#rewind();
		this.#namedLimit = cause;
		this.#limitedUntil = performance.now() + 60_000;
		this.retry.cause = cause;
		this.#pause = later(this.retry.nextDelay(), () => {
			this.#pause = undefined;
			this.#write();
		});
	}

	/** @param {string} what @param {Json} frame @param {Entry | undefined} entry by default the first that it can be */
	#refuse(what, { code, detail = code }, entry = this.queue[0]) {
		const refusal = new SluiceError("refused", `the relay refuses ${what}: ${detail}`, code);
		const waiting = [...this.#flushes].filter(({ last, refusals }) => refusals && last >= (entry?.ticket ?? Infinity));
		for (const { refusals } of waiting) refusals?.add(refusal);
		if (waiting.length === 0) this.#unheard.add(refusal);
		this.relay.report(refusal);
		return refusal;
	}

	/** Reports whether a flush has received the error. @param {unknown} error */
	failFlushes(error) {
		for (const { done } of this.#flushes) done.reject(error);
		return this.#flushes.size > 0;
	}

	/** @param {(entry: Entry) => boolean} [counts] chooses the entries to wait for, with all that were queued before them */
	async flush(counts = () => true) {
		if (this.failure) throw this.failure;
		const refusals = this.#unheard;
		this.#unheard = new Refusals();
		const last = this.queue.reduce((most, entry) => (counts(entry) ? Math.max(most, entry.ticket) : most), 0);
		if (last > 0) await this.#waitFor(last, refusals);
		refusals.throwIfAny();
	}

	/**
	 * Runs giveUp once nothing has been confirmed for the timeout (R4092). No WebSocket shows how much of a message has arrived,
	 * so the oldest batch of a live connection also gets the time that the slowest link would need.
	 * @param {() => void} giveUp @param {() => void} [meanwhile] runs about once a second while the wait outlasts the timeout
	 */
	whenStalled(giveUp, meanwhile) {
		const startedAt = performance.now();
		const deadline = new Deadline(this.relay.timeout, () => {
			const [batch] = this.#batches;
			const quietFrom = Math.max(startedAt, this.#progressAt);
			const batchFrom = Math.min(Math.max(batch?.at ?? 0, this.#progressAt), quietFrom + this.relay.timeout);
			const left = Math.max(quietFrom + this.relay.timeout, batchFrom + slowestTime(batch?.bytes ?? 0)) - performance.now();
			if (left <= 0) return giveUp();
			deadline.reset(Math.min(left, 1000));
			meanwhile?.();
		});
		return deadline;
	}

	/** @param {number} last a ticket @param {Refusals} [refusals] */
	async #waitFor(last, refusals) {
		const done = deferred();
		const deadline = this.whenStalled(() => done.reject(this.retry.failure(`; ${this.queue.filter(isEvent).length} events are not confirmed`)));
		const flush = { last, refusals, done };
		this.#flushes.add(flush);
		this.#confirmSoon();
		try {
			await done.promise;
		} catch (error) {
			if (refusals) this.#unheard.add(refusals.first, refusals.count);
			throw error;
		} finally {
			deadline.clear();
			this.#flushes.delete(flush);
		}
	}
}

// ---- Sessions (R2753)

/** @param {string} type @param {Json} own the members that the client fills in @param {unknown} data @param {Json} attributes */
function envelope(type, own, data, attributes) {
	demand(data === undefined || isObject(data), "data must be an object");
	demand(isObject(attributes), "attributes must be an object");
	const reserved = Object.keys(attributes).find((name) => /^(aep|id|type|time|source|agent|session|epoch|seq|data)$/.test(name));
	demand(reserved === undefined, `the client fills in "${reserved}", so it cannot be an attribute`);
	const capture = attributes.capture ?? (data && "full"); // nothing is redacted
	return { aep: "0.1", id: newID(), type, time: new Date().toISOString(), ...own, ...attributes, capture, data };
}

const coreAttribute = /^(aep|id|type|time|source|agent|session|epoch|seq|data|subject|run|step|cause|severity|capture|traceparent)$/;
const writtenAttribute = /^sluice(by|exclusive|reason|owner|holder|fleet|digest|board)$/;

/** Returns a checked copy of a session's attributes (R3400). A bad one would cost the session all its events. @param {unknown} given */
function sessionAttributes(given) {
	demand(isObject(given), "attributes must be an object");
	for (const [name, value] of Object.entries(given)) {
		demand(/^[a-z0-9]{1,20}$/.test(name), `the attribute "${name}" must have a name of 1 to 20 lower-case letters and digits`);
		demand(!coreAttribute.test(name), `a session takes only extension attributes, and "${name}" is not one`);
		demand(!writtenAttribute.test(name), `the relay or the client writes "${name}", so it cannot be a session's attribute`);
		const isValid = value === "" || isText(value) || typeof value === "boolean" || Number.isSafeInteger(value);
		demand(isValid, `the attribute "${name}" must be a string, an integer or a boolean`);
	}
	demand(bytesOf(stringify(given)) <= 8192, "a session's attributes are over 8 KiB");
	return { ...given };
}

/** One turn of a session in this client. It numbers the events, and holds the open questions and writers. */
class Session {
	/** @type {Map<string, Question>} by ID */
	questions = new Map();
	/** @type {Set<Writer>} */
	writers = new Set();
	/** @type {Json} of all its events */
	attributes = {};
	/** @type {"open" | "ended" | "released"} Only an open one keeps its claim. The program may open an ended one again. */
	state = "open";
	hasClaim = false;
	isShared = true;
	/** @type {number | undefined} unset while the session is known only from send */
	epoch;
	isOnClock = false;
	seq = 0;
	/** @type {{epoch: number, seq: number} | undefined} the last position from send, where another emitter numbers the events */
	sent;

	/** @param {Publisher} publisher @param {string} name @param {number} lastEpoch the name's highest so far, or -1 */
	constructor(publisher, name, lastEpoch) {
		this.publisher = publisher;
		this.name = name;
		this.lastEpoch = lastEpoch;
		this.source = `${publisher.relay.source}/session/${encodeURIComponent(name)}`;
		/** @type {api.Session} */
		this.handle = Object.freeze({ name, emit: this.emit.bind(this), ask: this.ask.bind(this), reply: this.reply.bind(this), release: this.release.bind(this) });
	}

	/** Returns the other emitter's position, which this one repeats until it has numbered an event itself (R2759). */
	#borrowed() {
		return this.seq === 0 ? this.sent : undefined;
	}

	/** @param {string} type @param {unknown} data @param {Json} attributes @param {Session["sent"]} borrowed */
	#draft(type, data, attributes, borrowed) {
		const { source, name: session } = this;
		const { epoch, seq } = borrowed ?? this;
		const isExclusive = !this.isShared && !borrowed; // only a session's first event can ask for that
		const own = { source, agent: this.publisher.relay.agent, session, epoch, seq, sluiceexclusive: isExclusive || undefined };
		const event = envelope(type, own, data, attributes);
		for (const [name, value] of Object.entries(this.attributes)) {
			const given = Object.hasOwn(attributes, name) ? attributes[name] : undefined;
			demand(given === undefined || given === value, `the session has another value for the attribute "${name}"`);
		}
		return entryOf(Object.assign(event, this.attributes));
	}

	/** @param {Entry} entry @param {Session["sent"]} borrowed */
	#commit(entry, borrowed) {
		if (!borrowed) this.seq++;
		this.publisher.sessions.publish(entry, this);
		return entry;
	}

	/** Publishes an acknowledgement, an outcome or a writer's text, also if the queue is full. @param {string} type @param {unknown} data @param {Json} attributes */
	note(type, data, attributes) {
		this.publisher.sendWaitingText(this.name);
		const borrowed = this.#borrowed();
		return this.#commit(this.#draft(type, data, attributes, borrowed), borrowed);
	}

	/** @param {string} type @param {object} [data] @param {api.Attributes} [attributes] */
	emit(type, data, attributes = {}) {
		const { sessions } = this.publisher;
		const borrowed = this.epoch === undefined ? this.sent : undefined;
		let entry = this.#draft(type, data, attributes, borrowed);
		this.publisher.admit(entry);
		if (!type.startsWith("control.")) sessions.reopen(this);
		const { seq } = this;
		this.prepareFor(type, attributes.run);
		if (this.seq !== seq) entry = this.#draft(type, data, attributes, borrowed);
		this.#commit(entry, borrowed);
		if (type === "session.ended") sessions.end(this);
		return entry.id;
	}

	/** @param {string} prompt @param {api.AskOptions} [options] @returns {Promise<api.Answer>} */
	async ask(prompt, options = {}) {
		const { sessions } = this.publisher;
		options.signal?.throwIfAborted();
		demand(this.state !== "released", "the session is released: call session() again");
		const latest = sessions.get(this.name) ?? this;
		if (latest !== this) return latest.ask(prompt, options); // it gets the answers
		demand(this.questions.size < 32, "a session can have at most 32 open questions");
		const question = new Question(this, prompt, options);
		this.publisher.checkAnswerable();
		this.publisher.sendWaitingText(this.name);
		// A question at the position of session.ended would never be listed.
		const borrowed = this.state === "open" ? this.#borrowed() : undefined;
		if (!borrowed && this.epoch === undefined) sessions.number(this);
		const entry = this.#draft("attention.requested", question.data, { ...question.origin, severity: "notice", capture: question.capture }, borrowed);
		this.publisher.admit(entry);
		sessions.reopen(this);
		return question.open(this.#commit(entry, borrowed), options.signal);
	}

	/** @param {api.ReplyOptions} [options] @returns {api.Writer} */
	reply(options = {}) {
		const { sessions, outbox } = this.publisher;
		demand(!this.publisher.isClosed, "the client is closed");
		demand(this.state !== "released", "the session is released: call session() again");
		const latest = sessions.get(this.name) ?? this;
		if (latest !== this) return latest.reply(options);
		demand(this.writers.size < 32, "a session can have at most 32 open replies");
		const writer = new Writer(this, options);
		demand([...this.writers].every(({ id }) => id !== writer.id), "the session has an open reply with this id");
		const empty = this.#draft(pieceType, { text: "", chars: 0, index: 0 }, writer.attributes, undefined);
		demand(empty.size <= maxPieceBytes, "a reply's attributes are over 32 KiB");
		if (!outbox.hasReserve()) outbox.checkRoom(empty); // its whole text will not ask for room
		writer.envelopeBytes = empty.size;
		sessions.reopen(this);
		sessions.file(this);
		this.writers.add(writer);
		return writer.handle;
	}

	release() {
		if (this.publisher.isClosed) return;
		this.withdraw("its session was released");
		this.publisher.sessions.end(this);
		this.state = "released";
	}

	/** Publishes what must come before an event. @param {string} type @param {unknown} run */
	prepareFor(type, run) {
		this.publisher.sendWaitingText(this.name);
		if (type === "session.ended") this.withdraw("its session has ended");
		if (isName(run) && /^run\.(finished|failed|cancelled)$/.test(type)) this.withdraw("its run has ended", run);
	}

	/** Aborts the open replies and withdraws the open questions. @param {string} why @param {string} [run] limits it to those of one run */
	withdraw(why, run) {
		for (const writer of this.writers) {
			if (run === undefined || writer.attributes.run === run) writer.abort(why);
		}
		for (const question of this.questions.values()) {
			if (run === undefined || question.origin.run === run) question.withdraw(why);
		}
	}

	/** Returns the questions that a control.cancel withdraws (R3401). @param {Json} command */
	stoppedBy({ run, data }) {
		const isForOneRun = data?.scope === "run" && isName(run);
		return [...this.questions.values()].filter(({ origin }) => !isForOneRun || origin.run === undefined || origin.run === run);
	}
}

/** The relay keeps as many claims for a socket (R146). */
const maxSessions = 10_000;
/** A question's claim must outlast twice as many newer ones: those that it passes, and those until it is repeated. */
const claimsPerRepeat = 4000;

/** Returns the clock's milliseconds, or the next epoch if the clock is behind. @param {number} last */
function epochAfter(last) {
	// Waiting the millisecond out keeps epochs from running ahead. A test's clock may stand still.
	let now = Date.now();
	for (let tries = 0; now === last && tries < 200_000; tries++) now = Date.now();
	return Math.max(now, last + 1);
}

/** The latest session of each name. An event claims its session, so this also queues the releases. */
class Sessions {
	/** @type {Map<string, Session>} open without a question, the least recently used first */
	#idle = new Map();
	/** @type {Map<string, Session>} open with a question, and never forgotten */
	#asking = new Map();
	/** @type {Map<string, Session>} ended or released, the oldest first */
	#past = new Map();
	#forgottenEpoch = -1; // the highest that came from the clock
	#newClaims = 0;

	/** @param {Publisher} publisher */
	constructor(publisher) {
		this.publisher = publisher;
	}

	/** @param {string} name */
	get(name) {
		return this.#idle.get(name) ?? this.#asking.get(name) ?? this.#past.get(name);
	}

	/** Returns a session that can only reject commands. Its epoch is lost, and the lowest overtakes no successor. @param {string} name */
	forgotten(name) {
		const session = new Session(this.publisher, name, 0);
		session.epoch = 0;
		session.state = "released";
		return session;
	}

	/** Returns the open session of a name, or else a successor that is not filed yet. @param {string} name */
	#current(name) {
		const known = this.get(name);
		return known?.state === "open" ? known : new Session(this.publisher, name, known?.lastEpoch ?? -1);
	}

	/** @param {string} name @param {api.SessionOptions} options */
	open(name, { shared = false, epoch, source, attributes }) {
		demand(isID(name), "a session's name must be a text of 1 to 1,024 bytes");
		demand(epoch === undefined || (Number.isSafeInteger(epoch) && epoch >= 0), "epoch must be an integer from 0 to 2^53 - 1");
		demand(source === undefined || (isText(source) && bytesOf(source) <= 4096), "source must be a text of 1 to 4,096 bytes");
		const own = attributes === undefined ? undefined : sessionAttributes(attributes);
		const session = this.#current(name);
		if (session.epoch !== undefined) {
			demand(epoch === undefined || epoch === session.epoch, `the session is open in epoch ${session.epoch}: release it first`);
			demand(source === undefined || source === session.source, "the session is open with another source: release it first");
			demand(own === undefined || canonical(own) === canonical(session.attributes), "the session is open with other attributes: release it first");
			return session;
		}
		this.number(session, epoch);
		session.isShared = shared;
		session.attributes = own ?? {};
		session.source = source ?? session.source;
		this.file(session);
		return session;
	}

	/** Gives a session an epoch of its own. @param {Session} session @param {number} [given] */
	number(session, given) {
		const epoch = given ?? epochAfter(Math.max(session.lastEpoch, this.#forgottenEpoch));
		demand(epoch > session.lastEpoch, `epoch must be above ${session.lastEpoch}, which the session has reached`);
		session.epoch = epoch;
		session.lastEpoch = epoch;
		session.isOnClock = given === undefined && epoch <= Math.max(Date.now(), this.#forgottenEpoch + 1);
	}

	/** Opens an ended session again, unless it has a successor. @param {Session} session */
	reopen(session) {
		if (session.state === "ended" && (this.get(session.name) ?? session) === session) session.state = "open";
	}

	/** Notes that an open session was used, or that its questions have changed. @param {Session} session */
	file(session) {
		const { name, questions } = session;
		const wasOpen = this.#idle.delete(name) || this.#asking.delete(name);
		this.#past.delete(name);
		if (!wasOpen) this.#spareClaim();
		(questions.size > 0 ? this.#asking : this.#idle).set(name, session);
	}

	/** Makes room for one more claim. The relay would drop the quietest session, which often waits for an answer. */
	#spareClaim() {
		if (this.#idle.size + this.#asking.size < maxSessions) return;
		const [oldest] = this.#idle.values();
		if (!oldest) return;
		oldest.withdraw("the client has too many open sessions");
		this.end(oldest);
	}

	/** Gives up the claim of a session that has no questions or writers. @param {Session} session */
	end(session) {
		if (session.state !== "open") return;
		if (session.hasClaim) this.publisher.add(releaseOf(session.name));
		session.state = "ended";
		session.hasClaim = false;
		this.#idle.delete(session.name);
		this.#past.set(session.name, session);
		if (this.#past.size <= maxSessions) return;
		const [{ name, epoch = 0, isOnClock }] = this.#past.values();
		this.#past.delete(name);
		if (isOnClock) this.#forgottenEpoch = Math.max(this.#forgottenEpoch, epoch);
	}

	/** @param {Entry} entry an event @param {Session} session */
	publish(entry, session) {
		if (!session.hasClaim) this.#countClaim();
		if (session.state === "open") {
			this.file(session);
			session.hasClaim = true;
		} else if (this.get(session.name)?.state !== "open") {
			this.#spareClaim();
		}
		this.publisher.add(entry);
		// A late event claims again. Only a successor that has published may keep that claim.
		if (!this.get(session.name)?.hasClaim) this.publisher.add(releaseOf(session.name, entry.goesAhead));
	}

	/** @param {Entry} entry an event that another emitter has numbered @param {Json} event */
	publishSent(entry, { session: name, epoch = 0, seq, run }) {
		const isAcknowledgement = entry.type.startsWith("control.");
		const session = (isAcknowledgement && this.get(name)) || this.#current(name);
		session.prepareFor(entry.type, run);
		session.sent = { epoch, seq };
		session.lastEpoch = Math.max(session.lastEpoch, epoch);
		this.publish(entry, session);
		if (entry.type === "session.ended") this.end(session);
	}

	/** A relay without releases drops the claim that has gone longest without an event, so this repeats the questions in time. */
	#countClaim() {
		const { outbox } = this.publisher;
		this.#newClaims++;
		if (outbox.canRelease || this.#newClaims % claimsPerRepeat !== 0) return;
		for (const { entry } of this.questions()) {
			if (outbox.hasReserve()) outbox.add({ ...entry, settled: undefined });
		}
	}

	allOpen() {
		return [...this.#idle.values(), ...this.#asking.values()];
	}

	questions() {
		return [...this.#asking.values()].flatMap((session) => [...session.questions.values()]);
	}

	/** Returns the most recently used claims that fit into a hello (R332). */
	claims() {
		let room = 48 << 10;
		const names = this.allOpen().filter(({ hasClaim }) => hasClaim).map(({ name }) => name);
		return names.reverse().filter((name) => {
			room -= bytesOf(JSON.stringify(name)) + 1;
			return room >= 0;
		});
	}
}

// ---- Asking (R2760, R2761)

/** Why a command is rejected: data.reason, data.detail and the attribute sluicereason. @typedef {[string, string, string?]} Rejection */

/** Reports whether readers that ignore case could disagree on one of the names. @param {unknown} object @param {string[]} names */
function hasTwoSpellings(object, names) {
	const spellings = Object.keys(isObject(object) ? object : {}).map((name) => name.toUpperCase());
	return names.some((name) => spellings.indexOf(name.toUpperCase()) !== spellings.lastIndexOf(name.toUpperCase()));
}

/** Reports whether a JSON object repeats a name at any depth: its text then has more members than its value. @param {string} text */
function repeatsName(text) {
	let members = 0;
	let isQuoted = false;
	for (let i = 0; i < text.length; i++) {
		if (text[i] === "\\") i++;
		else if (text[i] === '"') isQuoted = !isQuoted;
		else if (text[i] === ":" && !isQuoted) members++;
	}
	/** @param {any} value @returns {number} */
	const count = (value) => (typeof value === "object" && value !== null ? Object.values(value) : [])
		.reduce((sum, member) => sum + count(member) + (Array.isArray(value) ? 0 : 1), 0);
	return count(JSON.parse(text)) !== members;
}

/** Returns as much of an answer's text as attention.answered can repeat. @param {string} text */
function excerpt(text) {
	if (bytesOf(JSON.stringify(text)) <= 800 << 10) return text;
	return `${[...text].slice(0, 65_536).join("")}…`;
}

class Question {
	#result = deferred();
	#askedAt = performance.now();
	/** @type {Timer} */
	#timer;
	/** @type {Deadline | undefined} */
	#confirmation;
	#forget = () => {};
	entry = /** @type {Entry} */ ({});

	/** @param {Session} session @param {string} prompt @param {api.AskOptions} options */
	constructor(session, prompt, { options = [], text = false, from = [], addressed = false, capture = "full", timeout = 3_600_000, run, step, cause }) {
		demand(isName(prompt) && prompt.trim() !== "", "the prompt must be a text");
		demand(Array.isArray(options) && options.every(isName) && new Set(options).size === options.length, "options must be distinct, non-empty strings");
		demand(options.length <= 16, "a question can have at most 16 options");
		demand(!text || options.length === 0, "a question takes either options or text");
		demand(Array.isArray(from) && from.every((name) => isName(name) && !name.includes("*")), "from must list exact names");
		demand(!addressed || from.length > 0, "an addressed question needs names in from");
		demand(levels.indexOf(capture) > 0, "a question's capture must be metadata, redacted or full");
		demand(isPositive(timeout) && timeout < 2 ** 31, "timeout must be a positive number of milliseconds, up to 24 days");
		demand([run, step, cause].every((id) => id === undefined || isID(id)), "run, step and cause must be texts of 1 to 1,024 bytes");
		const isPermission = !text && options.length === 0;
		const choices = isPermission ? [{ id: "allow", label: "Allow" }, { id: "deny", label: "Deny" }] : options.map((id) => ({ id, label: id }));
		this.session = session;
		this.origin = { run, step, cause };
		this.from = [...from];
		this.capture = capture;
		this.timeout = timeout;
		this.data = {
			kind: isPermission ? "permission" : "input", prompt, options: text ? undefined : choices, for: addressed ? this.from : undefined,
			respond_via: ["control"], expires_at: new Date(Date.now() + timeout).toISOString().replace(/\.\d+/, ""),
		};
	}

	/** @param {Entry} entry the queued question @param {AbortSignal} [signal] */
	open(entry, signal) {
		const { outbox, sessions } = this.session.publisher;
		this.entry = entry;
		this.session.questions.set(entry.id, this);
		sessions.file(this.session);
		// A question does not time out in an outage, where nobody could see it. Behind its session's backlog it does.
		this.#confirmation = outbox.whenStalled(() => this.dismiss(outbox.retry.failure("; the question was withdrawn")), () => {
			const hasExpired = performance.now() - this.#askedAt >= this.timeout;
			if (hasExpired && outbox.retry.cause === "") this.#expire();
		});
		let isListed = false; // then it needs an outcome, also if a later copy is refused
		entry.settled = (refusal) => {
			this.#confirmation?.clear();
			clearTimeout(this.#timer);
			if (refusal) return isListed ? this.dismiss(refusal) : this.fail(refusal);
			isListed = true;
			this.#timer = later(this.#askedAt + this.timeout - performance.now(), () => this.#expire());
		};
		this.#forget = onAbort(signal, () => this.dismiss(signal?.reason));
		return this.#result.promise;
	}

	#close() {
		this.#confirmation?.clear();
		clearTimeout(this.#timer);
		this.#forget();
		this.entry.settled = undefined;
		this.session.questions.delete(this.entry.id);
		this.session.publisher.sessions.file(this.session);
	}

	/** @param {unknown} error */
	fail(error) {
		this.#close();
		this.#result.reject(error);
	}

	/** @param {string} type @param {Json} data @param {Json} attributes */
	#note(type, data, attributes) {
		this.session.note(type, data, { run: this.origin.run, subject: this.entry.id, cause: this.entry.id, ...attributes });
	}

	/** @param {string} resolution @param {Json} [command] */
	#resolve(resolution, command) {
		this.#note("attention.resolved", { resolution, latency_ms: Math.round(performance.now() - this.#askedAt) }, { severity: "notice", ...command });
	}

	#expire() {
		this.#note("attention.timeout", { after_ms: Math.round(this.timeout) }, { severity: "warning" });
		this.fail(new SluiceError("timeout", `nobody answered within ${this.timeout} ms`));
	}

	/** @param {unknown} error @param {Json} [command] */
	dismiss(error, command) {
		this.#resolve("dismissed", command);
		this.fail(error);
	}

	/** @param {string} why @param {Json} [command] the attributes that name the command which stops the question */
	withdraw(why, command) {
		this.dismiss(new SluiceError("cancelled", `the question was withdrawn: ${why}`), command);
	}

	/** Returns the answer in a command, or why it does not count. @param {Json} command @param {string} by @returns {{option: string, text: string} | Rejection} */
	read(command, by) {
		const { answer } = command.data ?? {};
		if (this.from.length > 0 && !this.from.includes(by)) return ["unauthorized", `only ${this.from.join(", ")} may answer this question`, "not-asked"];
		const isAmbiguous = hasTwoSpellings(command, ["data"]) || hasTwoSpellings(command.data, ["answer", "sluicedigests", "sluiceceiling"]) ||
			hasTwoSpellings(answer, ["option", "text", "values"]);
		if (isAmbiguous) return ["invalid", "the answer has a member in two spellings"];
		const { option = "", text = "", values } = isObject(answer) ? answer : {};
		if (typeof option !== "string" || typeof text !== "string") return ["invalid", "option and text must be strings"];
		const hasValues = Object.keys(values ?? {}).length > 0;
		// A forged text must not keep a person from refusing (R2541).
		const mismatch = option === "deny" && !hasValues ? undefined : this.#checkDigests(command.data ?? {});
		if (mismatch) return mismatch;
		return hasValues ? ["invalid", "this question takes no values"] : this.#interpret(option, text.trim());
	}

	/** @param {Json} data an answer's @returns {Rejection | undefined} */
	#checkDigests({ sluicedigests: digests, sluiceceiling: ceiling }) {
		if (ceiling !== undefined && !levels.includes(ceiling)) return ["invalid", "data.sluiceceiling must be none, metadata, redacted or full"];
		if (digests === undefined) return undefined;
		const valid = [digest(this.data)];
		// A reader who may see the text never got the lowered form from the relay, so that would be a forgery (R2540).
		if (levels.indexOf(ceiling) < levels.indexOf(this.capture)) {
			const prompt = `${this.session.publisher.relay.agent} requests ${this.data.kind}`;
			valid.push(digest({ ...this.data, prompt, options: this.data.options?.map(({ id }) => ({ id, label: id })) }));
		}
		const matches = Array.isArray(digests) && digests.length >= 1 && digests.length <= 64 && digests.every((sent) => valid.includes(sent));
		return matches ? undefined : ["invalid", "the answer is not for the question that the agent asked", "question-differs"];
	}

	/** @param {string} option @param {string} text @returns {{option: string, text: string} | Rejection} */
	#interpret(option, text) {
		const offered = this.data.options?.map(({ id }) => id) ?? ["deny"];
		const named = offered.find((id) => id === text) ?? offered.find((id) => id.toLowerCase() === text.toLowerCase());
		if (option === "" && named !== undefined) return { option: named, text: "" };
		if (option === "deny" || offered.includes(option)) return { option, text };
		if (option === "" && text !== "" && this.data.kind === "permission") return { option: "deny", text };
		if (option === "" && text !== "" && !this.data.options) return { option, text };
		return ["invalid", this.data.options ? "answer with one of the question's options" : "answer with text"];
	}

	/** @param {{option: string, text: string}} answer @param {string} by @param {Json} command */
	apply({ option, text }, by, command) {
		const link = { cause: command.id, sluiceby: by || undefined };
		const answer = { option: option || undefined, text: excerpt(text) || undefined };
		this.#note("attention.answered", { answer, by: by || String(command.agent).slice(0, 256), via: "control" }, { capture: this.capture, ...link });
		this.#resolve("answered", link);
		// In a conflict, readers offer only "deny", even if the question does not (R2506).
		const isStop = option === "deny" && !this.data.options?.some(({ id }) => id === "deny");
		if (isStop) return this.fail(new SluiceError("cancelled", `the question was refused by ${by || "somebody"}`));
		this.#close();
		this.#result.resolve({ allowed: option === "allow", option, text, by });
	}
}

// ---- Writing a reply (R3402, R3403)

const maxPieceBytes = 32 << 10;
const maxWholeBytes = 256 << 10;

/** Returns the whole characters at the start of a text that fit into so many bytes of UTF-8. @param {string} text @param {number} bytes */
function head(text, bytes) {
	if (3 * text.length <= bytes) return text;
	return text.slice(0, encoder.encodeInto(text, new Uint8Array(bytes)).read);
}

/** Publishes one message in pieces, and then whole. Text takes its room in the queue when it is written, so sending it cannot fail. */
class Writer {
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

// ---- The publishing socket, and the commands that it receives (R2755, R2758, R2759)

class Publisher {
	sessions = new Sessions(this);
	/** @type {AbortController | undefined} set by the first event */
	#link;
	/** @type {Json | undefined} the previous message on the socket */
	#previous;
	/** @type {SluiceError | undefined} set while the socket leads to a relay that routes no commands */
	#noAnswers;
	/** @type {Recent<{session: Session, ack?: Entry}>} */
	#seen = new Recent(4096);
	#turn = Promise.resolve(); // of the last handler
	#waiting = 0;
	/** @type {Map<string, Writer[]>} the writers with waiting text, by session, in the order in which it began to wait */
	#joining = new Map();
	isClosed = false;

	/** @param {Relay} relay @param {api.Options} options */
	constructor(relay, { commands = {}, maxPending = 8 * MiB }) {
		this.relay = relay;
		this.outbox = new Outbox(relay, maxPending, new Retry(relay, (error) => this.#failCalls(error)));
		this.handlers = new Map(Object.entries(commands));
		for (const [type, handler] of this.handlers) demand(isCommand(type) && typeof handler === "function", `commands: ${type} must be a command's type, with a function`);
	}

	/** Throws if it is known that no answer could arrive. */
	checkAnswerable() {
		if (!this.relay.hasToken) throw new SluiceError("unauthorized", "ask needs a token, because a relay without one takes no answers");
		if (this.#noAnswers) throw this.#noAnswers;
	}

	/** Throws unless the caller may add an event. @param {{size: number, type: string}} entry */
	admit(entry) {
		demand(!this.isClosed, "the client is closed");
		this.outbox.checkRoom(entry);
	}

	/** @param {Entry} entry */
	add(entry) {
		this.outbox.add(entry);
		if (this.#link) return;
		this.#link = new AbortController();
		void this.#run(this.#link.signal);
	}

	/** @param {Writer} writer */
	noteWaitingText(writer) {
		const { name } = writer.session;
		this.#joining.set(name, [...this.#joining.get(name) ?? [], writer]);
	}

	/** Queues the text that a session's writers are joining, so that no event passes it. @param {string} name */
	sendWaitingText(name) {
		const writers = this.#joining.get(name) ?? [];
		this.#joining.delete(name); // each piece calls this again
		for (const writer of writers) writer.sendPieces();
	}

	sendAllWaitingText() {
		for (const name of this.#joining.keys()) this.sendWaitingText(name);
	}

	/** @param {object | string} given */
	send(given) {
		const text = typeof given === "string" ? given : stringify(given);
		const event = parse(text);
		demand(event, "an event must be a JSON object");
		const entry = entryOf(event, text);
		this.admit(entry);
		const { session: name, epoch = 0, seq } = event;
		// The relay judges the rest. An event without a position claims no session.
		if (isText(name) && Number.isSafeInteger(seq) && Number.isSafeInteger(epoch)) this.sessions.publishSent(entry, event);
		else this.add(entry);
	}

	/** Fails the flushes and questions that wait, and reports whether there were any. @param {unknown} error */
	#failCalls(error) {
		const questions = this.sessions.questions();
		for (const question of questions) question.dismiss(error);
		return this.outbox.failFlushes(error) || questions.length > 0;
	}

	/** @param {AbortSignal} signal */
	async #run(signal) {
		try {
			await this.outbox.retry.run(signal, () => withChild(signal, (attempt) => this.#connect(attempt)));
		} catch (error) {
			this.outbox.failure = error;
			const isHeard = this.#failCalls(error);
			if (!isHeard && !signal.aborted) this.relay.report(/** @type {SluiceError} */ (error));
		}
	}

	/** @param {AbortSignal} signal */
	async #connect(signal) {
		const connection = await Connection.open(this.relay, "adapter_token", "publish", signal, this.outbox.stretch);
		const accepts = [...new Set([respondType, cancelType, ...this.handlers.keys()])];
		const capabilities = { control: { accepts }, experimental: { senders: true, sessions: this.sessions.claims() } };
		await connection.converse(capabilities, signal, (message, text) => {
			if (message.type === "hello") this.#resume(connection, message.capabilities?.experimental ?? {}, signal);
			if (message.type === "pong") this.outbox.notePong(message);
			if (message.type === "error") this.outbox.noteError(message);
			if (message.type?.includes(".")) this.#receive(message, text);
			this.#previous = message;
		}).catch((error) => {
			this.#noAnswers = undefined;
			this.outbox.detach(error);
			throw error;
		});
	}

	/** @param {Connection} connection @param {Json} announced by the relay's hello @param {AbortSignal} signal */
	#resume(connection, { release, may }, signal) {
		const confirmed = this.sessions.questions().map(({ entry }) => entry).filter(({ isQueued }) => !isQueued);
		this.outbox.canRelease = release === true;
		this.outbox.attach(connection, confirmed);
		this.#renew(connection, signal).catch(() => {}); // the connection has ended
		// A relay that names the token's rights has tokens, and so routes commands.
		if (!may && this.relay.hasToken) void this.#checkRouting(connection.token, signal);
	}

	/** Withdraws the questions if the relay says that it routes no commands. @param {string} token @param {AbortSignal} signal */
	async #checkRouting(token, signal) {
		const status = await this.relay.read("/connections?limit=0", token, signal).catch(() => "");
		if (parse(status)?.relay?.control !== false || signal.aborted) return;
		this.#noAnswers = new SluiceError("unauthorized", "no answer could arrive: the relay runs without a token, so it routes no commands");
		for (const question of this.sessions.questions()) question.dismiss(this.#noAnswers);
	}

	/** Replaces a signed token at half of its remaining life. @param {Connection} connection @param {AbortSignal} signal */
	async #renew(connection, signal) {
		let { token } = connection;
		while (this.relay.renews && expiryOf(token) > 0) {
			await sleep(Math.max((expiryOf(token) - Date.now()) / 2, 1000), signal);
			const next = await this.relay.token("adapter_token", signal).catch((error) => {
				signal.throwIfAborted();
				this.relay.report(new SluiceError("unauthorized", `cannot renew the token: ${describe(error)}`));
				return token;
			});
			if (next === "" || next === token) continue;
			connection.send(JSON.stringify({ type: "refresh", token: next }));
			token = next;
		}
	}

	/** @param {Json} event a command @param {string} text */
	#receive(event, text) {
		// The sender of a dropped command retries. An acknowledgement repeats the ID, so that must fit into an event.
		if (this.isClosed || !this.outbox.hasReserve() || event.id.length > 4096) return;
		const known = this.#seen.get(event);
		this.sendWaitingText(event.session);
		if (known?.ack) this.sessions.publish({ ...known.ack }, known.session);
		if (known) return;

		const by = this.#previous?.type === "sender" && this.#previous.id === event.id ? String(this.#previous.grant ?? "") : "";
		const link = { cause: event.id, sluiceby: by || undefined };
		const session = this.sessions.get(event.session) ?? this.sessions.forgotten(event.session);
		const question = event.type === respondType ? session.questions.get(event.subject) : undefined;
		const stopped = event.type === cancelType ? session.stoppedBy(event) : [];
		const stopsQuestions = stopped.length > 0;
		const handler = session.state === "open" ? this.handlers.get(event.type) : undefined;
		if (handler && !question && !stopsQuestions && this.#waiting >= 64) return;

		/** @type {{session: Session, ack?: Entry}} */
		const record = { session };
		this.#seen.set(event, record);
		/** @param {Rejection} [rejection] */
		const acknowledge = (rejection) => {
			const [reason, detail, sluicereason] = rejection ?? [];
			if (!rejection) record.ack = session.note("control.accepted", undefined, link);
			else record.ack = session.note("control.rejected", { reason, detail }, { ...link, severity: "warning", sluicereason });
		};
		const command = { event: /** @type {api.Event} */ (event), by, session: session.handle };
		if (session.state !== "open") return acknowledge(["refused", "this worker has released the session", "released"]);
		if (repeatsName(text)) return acknowledge(["invalid", "the command repeats a member's name"]);
		if (question) {
			const answer = question.read(event, by);
			if (Array.isArray(answer)) return acknowledge(answer);
			acknowledge();
			return question.apply(answer, by, event);
		}
		if (stopsQuestions) {
			acknowledge();
			for (const each of stopped) each.withdraw(`it was stopped by ${by || "somebody"}`, link);
			if (!handler || this.#waiting >= 64) return;
			return this.#handle(handler, command, (rejection) => rejection && this.relay.report(new SluiceError("rejected", `the handler of ${cancelType} failed: ${rejection[1]}`)));
		}
		if (handler) return this.#handle(handler, command, acknowledge);
		acknowledge(event.type === respondType ? ["invalid", "the session has no open question with this ID"] : ["unsupported", `${event.type} has no handler`]);
	}

	/** Runs a handler after the earlier ones. @param {api.Handler} handler @param {api.Command} command @param {(rejection?: Rejection) => void} done */
	#handle(handler, command, done) {
		this.#waiting++;
		this.#turn = this.#turn.then(async () => {
			this.#waiting--;
			if (this.isClosed) return;
			/** @type {Rejection | undefined} */
			let rejection;
			try {
				await handler(command);
			} catch (error) {
				rejection = ["refused", describe(error).slice(0, 500)];
			}
			done(rejection);
		});
	}

	async close() {
		this.isClosed = true;
		for (const session of this.sessions.allOpen()) session.withdraw("the client is closed");
		await sleep(0); // a handler that has told its program to end is acknowledged first
		try {
			await this.outbox.flush(isEvent); // the end of the socket releases too
		} finally {
			this.#link?.abort(new SluiceError("usage", "the client is closed"));
		}
	}
}

// ---- Sending a command (R2762)

/** Binds an answer to the question that the caller has seen. @param {Relay} relay @param {Json} data @param {Json} question @param {AbortSignal} signal */
async function bindAnswer(relay, data, question, signal) {
	// An older relay ignores check, and lists one session (R3201).
	const list = parse(await relay.read("/sessions?limit=1&check=1", await relay.token("token", signal), signal));
	if (!list) throw new Error("the server answers with a page that is not the relay's");
	return { ...data, sluicedigests: [digest(question.data)], sluiceceiling: list.ceiling };
}

/** One command. It counts the copies that may have arrived, because a refusal speaks for one copy only (R1743). */
class Order {
	#startedAt = performance.now();
	#copies = 0;
	#rejections = 0;
	#isSubscribed = false;
	/** @type {SluiceError | undefined} */
	#refusal;
	/** @type {Timer} */
	#timer;

	/** @param {Relay} relay @param {string} session @param {string} type @param {unknown} data @param {api.CommandOptions} options */
	constructor(relay, session, type, data, { question, id = newID(), attributes = {}, timeout = 10_000 }) {
		demand(isName(session) && isName(id), "a command's session and id must be names");
		demand(isName(type) && isCommand(type), `${type} is not a command's type`);
		demand(isPositive(timeout), "timeout must be a positive number of milliseconds");
		const about = question && { subject: question.id, cause: question.id };
		/** @type {Json} */
		this.event = envelope(type, { id, source: relay.source, agent: relay.agent, session }, data, { ...attributes, ...about });
		demand(bytesOf(stringify(this.event)) <= MiB, "the command is over 1 MiB");
		demand(!question || isName(question.id), "the question must be an event");
		demand(!question || question.data || this.event.data?.answer?.option === "deny", "a question without data can only be denied");
		if (!relay.hasToken) throw new SluiceError("unauthorized", "a command needs a token");
		this.relay = relay;
		this.question = question;
		this.timeout = timeout;
	}

	/** @param {AbortController} call @returns {Promise<api.Event>} */
	async run(call) {
		const { relay, event, question } = this;
		const { signal } = call;
		const retry = new Retry(relay);
		const deadline = later(this.timeout, () => call.abort(this.#refusal ?? retry.failure()));
		try {
			if (question?.data) event.data = await retry.run(signal, () => bindAnswer(relay, event.data, question, signal));
			const text = JSON.stringify(event);
			return await retry.run(signal, async () => {
				const connection = await Connection.open(relay, "token", "control", signal);
				return connection.converse({}, signal, (message) => this.#receive(message, connection, text)).finally(() => clearTimeout(this.#timer));
			});
		} catch (error) {
			const isRejected = error instanceof SluiceError && error.kind === "rejected";
			if (isRejected || this.#copies === 0) throw error;
			throw new SluiceError("unanswered", `the agent has not acknowledged ${event.type}, which may have been applied`);
		} finally {
			clearTimeout(deadline);
		}
	}

	/** @param {Json} message @param {Connection} connection @param {string} text the command @returns {api.Event | void} */
	#receive(message, connection, text) {
		const { session, id } = this.event;
		const sendIn = (/** @type {number} */ ms) => {
			clearTimeout(this.#timer);
			this.#timer = later(ms, send);
		};
		const send = () => {
			connection.send(text);
			this.#copies++;
			sendIn(this.timeout / 4);
		};
		if (message.type === "hello") {
			this.#isSubscribed = false;
			this.#rejections = 0; // the replay repeats them
			connection.send(JSON.stringify({ type: "subscribe", id: "ack", filter: { session, cause: id }, from: [{ session }], delay: "0" }));
		} else if (message.type === "subscribed") {
			this.#isSubscribed = true;
			send();
		} else if (message.type === "error" && !this.#isSubscribed) {
			const why = `the relay does not show the agent's acknowledgement: ${message.detail}`;
			throw isTemporary(message) ? new Error(why) : new SluiceError(message.code === "unauthorized" ? "unauthorized" : "refused", why, message.code);
		} else if (message.type === "error" && message.cause === id) {
			if (this.#noteRefusal(message)) sendIn(500);
		} else if (message.session === session && message.cause === id) {
			if (message.type === "control.accepted") return /** @type {api.Event} */ (message);
			if (message.type === "control.rejected") this.#noteRejection(message);
		}
	}

	/** Reports whether to retry soon, or throws if the refusal is the result. @param {Json} frame */
	#noteRefusal(frame) {
		const { code, detail = code } = frame;
		if (code !== "unconfirmed") this.#copies--;
		this.#refusal = new SluiceError("refused", `the relay refuses ${this.event.type}: ${detail}`, code);
		// An agent that is reconnecting has no claim for a moment.
		const mayReturn = code === "no-route" && (this.#copies > 0 || performance.now() - this.#startedAt < 3000);
		const mayPass = mayReturn || isTemporary(frame) || code === "unconfirmed" || code === "ambiguous";
		// A copy whose refusal comes after the timeout would turn "refused" into "unanswered".
		const hasTime = this.#startedAt + this.timeout - performance.now() > 1500;
		if (mayPass && hasTime) return true;
		if (this.#copies === 0) throw this.#refusal;
		return false;
	}

	/** @param {Json} event */
	#noteRejection({ sluicereason, data }) {
		const reason = [sluicereason, data?.reason].find(isName) ?? "";
		this.#rejections++;
		// An agent that has restarted may reject the copy of a command that it has applied.
		const isVague = reason === "" || reason === "invalid";
		if (isVague && this.#rejections < this.#copies) return;
		throw new SluiceError("rejected", `the agent rejects ${this.event.type}: ${data?.detail ?? (reason || "it gives no reason")}`, reason);
	}
}

// ---- Following (R2763)

/** The relay has not confirmed that it names fleets, so it would pass on what publishers claim (R2808). */
class NoFleets extends Error {
	message = "the relay is too old to name each event's fleet";
}

/** @typedef {{event?: string, data?: string, id?: string, retry?: string}} Block */

/**
 * Yields the complete blocks of server-sent events. It reads only when asked, so TCP holds the relay back.
 * @param {Response} response @param {AbortSignal} signal
 */
async function* blocksOf({ body, headers }, signal) {
	const patience = patienceFor(headers.get("Sluice-Heartbeat-Ms")) || 75_000;
	const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader();
	const decoder = new TextDecoder();
	/** @type {Block} */
	let block = {};
	for (let rest = ""; ;) {
		const { value, done } = await within(reader.read(), patience, signal, "the relay's heartbeat");
		if (done) return;
		const lines = decoder.decode(value, { stream: true }).split("\n");
		lines[0] = rest + lines[0];
		rest = lines.pop() ?? "";
		if (rest.length > 16 * MiB) throw new SluiceError("refused", "the stream has an event over 16 MiB");
		for (const line of lines) {
			const [prefix, name] = /^(event|data|id|retry): ?/.exec(line) ?? [];
			if (prefix) Object.assign(block, { [name]: line.slice(prefix.length) });
			if (line !== "") continue;
			yield block;
			block = {};
		}
	}
}

/** @param {Json} subscription the members of a subscribe frame, and compress @param {number} heartbeat */
function queryOf({ cursor, filter, delay, show_fleet: showFleet, compress }, heartbeat) {
	const query = new URLSearchParams({ cursor, heartbeat_ms: String(heartbeat) });
	if (filter !== undefined) query.set("filter", stringify(filter));
	if (delay !== undefined) query.set("delay", delay);
	if (showFleet) query.set("show_fleet", "1");
	if (compress) query.set("compress", "1"); // fetch inflates
	return query;
}

/**
 * Yields the blocks of one stream that have data or a cursor. After an orderly end, as at a token's expiry, it waits until the next is due.
 * @param {Relay} relay @param {Json} subscription @param {Retry} retry @param {AbortSignal} signal
 */
async function* streamOf(relay, subscription, retry, signal) {
	const query = queryOf(subscription, relay.heartbeat);
	const request = new AbortController();
	let hasOpened = false;
	let wait = 0;
	const forgetWake = onWake(() => hasOpened && request.abort());
	onAbort(request.signal, forgetWake); // a caller that has stopped asking never reaches the finally
	const forgetAbort = onAbort(signal, () => request.abort(signal.reason));
	try {
		const response = await relay.get(`/stream?${query}`, await relay.token("token", signal), request.signal, "text/event-stream");
		const { headers } = response;
		if (!headers.get("Content-Type")?.startsWith("text/event-stream")) throw new Error("the server answers with a page that is not the relay's");
		const lacksFleets = query.has("show_fleet") && headers.get("Sluice-Show-Fleet") !== "1";
		for await (const block of blocksOf(response, request.signal)) {
			signal.throwIfAborted();
			if (block.retry) wait = boundedWait(block.retry);
			if (!block.id && block.data === undefined) continue;
			if (lacksFleets) throw new NoFleets();
			if (!hasOpened) wait = 0; // the opening's retry is for EventSource
			hasOpened = true;
			yield block;
		}
	} catch (error) {
		const hasWoken = request.signal.aborted && !signal.aborted;
		if (!hasWoken) throw error;
	} finally {
		forgetAbort();
		request.abort();
	}
	// A busy relay, or a proxy that has lost it, sends an empty stream.
	if (!hasOpened) throw new Disconnect("it is busy or away", wait);
	await retry.pause(wait, signal);
}

/** The blocks that a WebSocket has received and the caller has not taken. It cannot hold the relay back, so it closes instead (R3407). */
class Inbox {
	/** @type {Block[]} */
	#blocks = [];
	#length = 0; // of their messages
	#change = deferred();
	#hasEnded = false;
	#isSubscribed = false;
	/** The relay has announced the end, as at a token's expiry. */
	isClosing = false;

	/** @param {Connection} connection @param {Json} subscription */
	constructor(connection, subscription) {
		this.connection = connection;
		this.subscription = subscription;
	}

	/** @param {Json} message @param {string} text @returns {"full" | void} */
	receive(message, text) {
		const { type, cursor } = message;
		if (!this.#isSubscribed) return this.#subscribe(message);
		if (type === "closing") this.isClosing = true;
		if (type === "cursor") return this.#add({ id: cursor }, text);
		if (type === "gap") return this.#add({ event: "gap", data: text, id: cursor }, text);
		if (type?.includes(".")) return this.#add({ data: text }, text);
	}

	/** @param {Json} message */
	#subscribe(message) {
		const { type, code, detail = code } = message;
		if (type === "hello") this.connection.send(JSON.stringify({ type: "subscribe", id: "follow", ...this.subscription }));
		if (type === "error") {
			const why = `the relay refuses the subscription: ${detail}`;
			if (code === "unauthorized") throw new Denial(why, code);
			throw isTemporary(message) ? new Error(why) : new SluiceError("refused", why, code);
		}
		if (type !== "subscribed") return;
		if (this.subscription.show_fleet && message.show_fleet !== true) throw new NoFleets();
		this.#isSubscribed = true;
	}

	/** @param {Block} block @param {string} text @returns {"full" | void} */
	#add(block, text) {
		this.#blocks.push(block);
		this.#length += text.length;
		this.#change.resolve();
		// Closing at a cursor makes progress even if one batch fills the queue.
		if (this.#length > (block.id ? 4 * MiB : 32 * MiB)) return "full";
	}

	end() {
		this.#hasEnded = true;
		this.#change.resolve();
	}

	/** Yields all blocks, also those that are left at the end. */
	async *blocks() {
		while (this.#blocks.length > 0 || !this.#hasEnded) {
			await this.#change.promise;
			this.#change = deferred();
			const taken = this.#length;
			yield* this.#blocks.splice(0);
			this.#length -= taken;
		}
	}
}

/**
 * Does what streamOf does, over one WebSocket. Only gaps and the ends of batches have a cursor (R3406).
 * @param {Relay} relay @param {Json} subscription @param {Retry} retry @param {AbortSignal} signal
 */
async function* socketOf(relay, subscription, retry, signal) {
	const connection = await Connection.open(relay, "token", "observe", signal, retry.stretch);
	const inbox = new Inbox(connection, subscription);
	const conversation = connection.converse({}, signal, (message, text) => inbox.receive(message, text));
	const ending = conversation.catch((error) => error).finally(() => inbox.end());
	for await (const block of inbox.blocks()) {
		signal.throwIfAborted();
		yield block;
	}
	const why = await ending;
	retry.stretch = Math.min(connection.stretch * (why instanceof Disconnect && why.wasSilent ? 2 : 1), 256);
	if (why instanceof Disconnect && inbox.isClosing) await retry.pause(why.wait, signal);
	else if (why !== "full") throw why;
}

/** @param {Relay} relay @param {api.FollowOptions} options @param {AbortController} call @returns {AsyncGenerator<api.Item, void, void>} */
async function* itemsOf(relay, { filter, cursor = "now", delay, showFleet, compress, transport = "sse" }, call) {
	demand(isName(cursor), 'cursor must be "now", "start" or an item\'s cursor');
	demand(delay === undefined || delay === 0 || isPositive(delay), "delay must be a number of milliseconds");
	demand(transport === "sse" || transport === "websocket", 'transport must be "sse" or "websocket"');
	const open = transport === "sse" ? streamOf : socketOf;
	const subscription = {
		filter: filter && JSON.parse(stringify(filter)), // the caller may change its own
		delay: delay === undefined ? undefined : `${Math.floor(delay)}ms`,
		show_fleet: showFleet ? true : undefined,
		compress: transport === "sse" ? compress : undefined, // a WebSocket negotiates that by itself
	};
	const retry = new Retry(relay);
	const seen = new Recent(16_384);
	let hasOpened = false;
	const contact = new Deadline(relay.timeout, () => call.abort(retry.failure()));
	onAbort(call.signal, () => contact.clear());
	for (;;) {
		try {
			for await (const { event: name, data, id } of open(relay, { ...subscription, cursor }, retry, call.signal)) {
				if (id) {
					cursor = id;
					hasOpened = true;
					contact.clear();
					retry.succeeded();
					relay.hasAnswered = true;
				}
				if (data === undefined) continue;
				const event = parse(data);
				if (!event) throw new SluiceError("refused", "the stream has a message that is not a JSON object");
				if (name === "gap") yield { gap: event.reason, cursor };
				const fleet = showFleet ? event.sluicefleet : undefined;
				const identity = { source: [fleet, event.source], id: event.id };
				if (name !== undefined || seen.get(identity)) continue;
				seen.set(identity, true);
				yield { event: /** @type {api.Event} */ (event), ...(showFleet && { fleet }), cursor };
			}
		} catch (error) {
			// Once a stream has opened, this is an outage: an upgrade may not have reached every node.
			if (error instanceof NoFleets && !hasOpened) throw new SluiceError("refused", error.message, "unsupported");
			await retry.after(error, call.signal);
		}
	}
}

// ---- Reading replies (R3404)

/** What a reader has of one reply. */
class Progress {
	text = "";
	next = 0; // the index of the piece that continues the text
	gap = false;
	done = false;
	aborted = false;

	/** @param {api.Event} event the first that was seen */
	constructor({ id, subject = id, session = "", run = "" }) {
		this.names = { id: subject, session, run };
	}

	/** Returns the text that a piece adds, or undefined if nothing has changed. @param {Json} data */
	addPiece({ text, index }) {
		if (index < this.next) return undefined;
		const hadGap = this.gap;
		this.gap = index !== this.next || typeof text !== "string" || this.text.length + text.length > 16 * MiB;
		if (this.gap) return hadGap ? undefined : "";
		this.next++;
		this.text += text;
		return text;
	}

	/** Returns the text that the whole message adds. @param {Json} data */
	addWhole({ text, pieces, incomplete, aborted }) {
		const continues = typeof text === "string" && text.startsWith(this.text);
		const added = continues ? text.slice(this.text.length) : "";
		const isMended = continues && incomplete !== true;
		this.text += added;
		this.gap = !isMended && pieces !== this.next;
		this.done = true;
		this.aborted = aborted === true;
		return added;
	}

	/** @param {string} added @returns {api.Reply} */
	report(added) {
		const { names, text, done, aborted, gap } = this;
		return { ...names, text, added, done, aborted, gap };
	}

	size() {
		const { id, session, run } = this.names;
		return this.text.length + id.length + session.length + run.length;
	}
}

export class Replies {
	/** @type {Map<string, Progress>} the least recently changed first */
	#open = new Map();
	#size = 0;
	/** @type {Recent<boolean>} */
	#done = new Recent(10_000);

	/** @param {api.Item} item @returns {api.Reply[]} */
	add({ event, fleet }) {
		if (!event) return this.#noteGap();
		const isPiece = event.type === pieceType && isName(event.subject);
		if (!isPiece && event.type !== wholeType) return [];
		const identity = { source: [fleet, event.session], id: event.subject ?? event.id };
		if (this.#done.get(identity)) return [];
		const key = keyOf(identity);
		const reply = this.#take(key) ?? new Progress(event);
		const data = event.data ?? {};
		const added = isPiece ? reply.addPiece(data) : reply.addWhole(data);
		if (reply.done) this.#done.set(identity, true);
		else this.#keep(key, reply);
		return added === undefined ? [] : [reply.report(added)];
	}

	/** Any open reply may have lost pieces, or its end. Its next event tells. */
	#noteGap() {
		const changed = [...this.#open.values()].filter(({ gap }) => !gap);
		for (const reply of changed) reply.gap = true;
		return changed.map((reply) => reply.report(""));
	}

	/** @param {string} key */
	#take(key) {
		const reply = this.#open.get(key);
		this.#open.delete(key);
		this.#size -= reply?.size() ?? 0;
		return reply;
	}

	/** @param {string} key @param {Progress} reply */
	#keep(key, reply) {
		this.#open.set(key, reply);
		this.#size += reply.size();
		while (this.#open.size > 10_000 || this.#size > 64 * MiB) {
			const [oldest] = this.#open.keys();
			this.#take(oldest);
		}
	}
}

// ---- Listing sessions (R3405)

/** A page has up to 1,000 sessions and 8 MiB (R60). */
const maxPages = 10;

/** @param {Relay} relay @param {URLSearchParams} query @param {AbortController} call */
function readSessions(relay, query, call) {
	const { signal } = call;
	const retry = new Retry(relay);
	const deadline = new Deadline(relay.timeout, () => call.abort(retry.failure()));
	let furthest = 0; // what a retry reads again is no progress
	const noteProgress = (/** @type {number} */ length) => {
		if (length > furthest) deadline.reset(relay.timeout);
		furthest = Math.max(furthest, length);
	};
	return retry.run(signal, async () => {
		const text = await relay.read(`/sessions?${query}`, await relay.token("token", signal), signal, noteProgress);
		const page = parse(text);
		if (!Array.isArray(page?.sessions) || !isName(page.cursor)) throw new Error("the server answers with a page that is not the relay's");
		relay.hasAnswered = true;
		return page;
	}).finally(() => deadline.clear());
}

/** @param {Relay} relay @param {api.SessionsOptions} options @param {AbortController} call @returns {Promise<api.SessionList>} */
async function listSessions(relay, { filter, since = "1970-01-01T00:00:00Z" }, call) {
	demand(isName(since), 'since must be a time in RFC 3339, or an age such as "2d"');
	const query = new URLSearchParams({ since });
	if (filter !== undefined) query.set("filter", stringify(filter));
	/** @type {api.SessionList} */
	const list = { sessions: [], cursor: "", incomplete: false };
	for (let pages = 0; pages < maxPages; pages++) {
		const page = await readSessions(relay, query, call);
		list.sessions.push(...page.sessions);
		list.cursor ||= page.cursor;
		list.incomplete ||= page.incomplete === true || isName(page.outdated);
		if (!page.more) return list;
		if (!isName(page.next)) break;
		query.set("page", page.next);
	}
	return { ...list, incomplete: true };
}

// ---- The client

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
