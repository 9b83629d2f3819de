// The choice between a direct connection and the proxy (R4100 to R4102).

import { socketsOf } from "./attempt.mjs";
import { runtime } from "./host.mjs";
import { directRoute, endpointOf } from "./proxy.mjs";
import { Deadline, deferred, onAbort, withChild, within } from "./time.mjs";
import { parse } from "./values.mjs";

/** @import { Json } from "./values.mjs" */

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
 * @param {any} agent @param {URL} relay @param {number} maxLookups @param {(hasOpened: boolean) => void} settle
 * @returns {import("node:net").Socket[]} those that the Agent has begun to open
 */
function connectThrough(agent, relay, maxLookups, settle) {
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
	return socketsOf(maxLookups, () => agent.dispatch({ origin: relay.origin, path: pathAt(relay, "/healthz"), method: "GET", headers: {} }, handler));
}

/** @param {URL} relay @param {string} route */
const pathAt = ({ pathname }, route) => pathname.replace(/\/$/, "") + route;

/** @typedef {{status?: number, headers: Json, body: AsyncIterable<Uint8Array> | null}} Answer */

/** Reports whether a list of challenges has one for a bearer token. Quoted text does not count. @param {string} challenges */
function offersBearer(challenges) {
	const unquoted = challenges.replace(/"(\\.|[^"\\])*"?/g, "");
	return /(^|,)\s*bearer(?![\w-]|\s*=)/i.test(unquoted);
}

/** Reports whether the answer to a request without a token is the relay's or its gateway's, and not the proxy's own (R4453). @param {Answer} answer */
async function showsRelay({ status, headers, body }) {
	let text = "";
	for await (const chunk of body ?? []) {
		text += Buffer.from(chunk).toString();
		if (text.length > 4096) break;
	}
	// A proxy may send a 401 too, with a page or with another scheme's challenge.
	if (status === 401) return offersBearer(String(headers["www-authenticate"] ?? ""));
	if (status === 426) return headers["access-control-allow-origin"] === "*";
	return status === 200 && parse(text)?.ok === true;
}

/** The milliseconds that a direct connection has to open, at first. */
export const firstPatience = 2000;
/** The same while plain HTTP needs the proxy. Behind a firewall that drops packets, each request waits for it twice. */
const shortPatience = 300;

/** The proxy that the environment names for the relay. It is used only where no direct connection opens. */
export class Detour {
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
		await withChild(signal, (child) => within(this.#probe(isBunsFetch, child), 10_000, child, "the request for /healthz"));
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
		// One lookup that hangs must not show the token to the proxy. Once the proxy has it, leave a thread to the program.
		const maxLookups = this.#neededProxy ? 1 : 2;
		const sockets = this.#isBun
			? [this.#node.getBuiltinModule("node:net").connect(endpointOf(this.relay)).on("error", () => result.resolve(false))]
			: connectThrough(globalDispatcher().dispatcher, this.relay, maxLookups, result.resolve);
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

	/** Fails unless the relay answers through the proxy. It sends no token. @param {boolean} isBunsFetch @param {AbortSignal} signal */
	async #probe(isBunsFetch, signal) {
		const statuses = [];
		// A gateway may hide /healthz, or answer it by itself.
		for (const route of ["/healthz", "/socket"]) {
			const path = pathAt(this.relay, route);
			const answer = await (isBunsFetch ? this.#getByFetch(path, signal) : this.#getByTunnel(path, signal));
			if (await showsRelay(answer)) return;
			statuses.push(answer.status);
		}
		throw new Error(`the answers to /healthz and /socket, with the statuses ${statuses.join(" and ")}, are not the relay's`);
	}

	/** @param {string} path @param {AbortSignal} signal @returns {Promise<Answer>} */
	async #getByTunnel(path, signal) {
		let socket;
		try {
			socket = await this.#tunnel();
		} catch (error) {
			// Bun 1.3 has CONNECT in its WebSocket, but not in node:http.
			if (this.#isBun && /** @type {any} */ (error).code === "ERR_INVALID_URL") return this.#getByFetch(path, signal);
			throw error;
		}
		const answered = deferred();
		const options = { createConnection: () => socket, path, headers: { Host: this.relay.host, "Cache-Control": "no-cache" } };
		this.#node.getBuiltinModule("node:http").get(options, answered.resolve).on("error", answered.reject);
		onAbort(signal, () => socket.destroy());
		const response = await answered.promise;
		return { status: response.statusCode, headers: response.headers, body: response };
	}

	/** Bun's fetch needs no tunnel for plain HTTP, and a proxy may allow only one of the two. @param {string} path @param {AbortSignal} signal @returns {Promise<Answer>} */
	async #getByFetch(path, signal) {
		const { status, headers, body } = await fetch(this.relay.origin + path, { signal, redirect: "manual", headers: { "Cache-Control": "no-cache" }, ...this.#proxyRoute() });
		return { status, headers: Object.fromEntries(/** @type {any} */ (headers)), body: /** @type {any} */ (body) };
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
