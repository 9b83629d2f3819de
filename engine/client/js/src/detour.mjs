// The options that lead a request or a socket through the proxy, or past it, and over HTTP/1.1 (R4100 to R4102).

import { demand } from "./errors.mjs";
import { runtime } from "./host.mjs";
import { endpointOf } from "./proxy.mjs";
import { Deadline, deferred } from "./time.mjs";

/** @import { Json } from "./values.mjs" */

/** An older Node ignores the routes below, so a token could take the wrong way. */
export function demandCurrentNode() {
	const isOld = parseInt(runtime?.versions?.undici ?? "") < 8;
	demand(!isOld, "this Node is too old: use Node 26 or later");
}

/**
 * Returns the dispatcher behind Node's fetch and WebSocket, which may come from any copy of undici in the program.
 * Node's own is version 8, which reads only the key 2. The fetch of an older one reads the key 1.
 * @returns {any}
 */
function globalDispatcher(key = 2) {
	void globalThis.Response; // loads Node's own undici
	return /** @type {any} */ (globalThis)[Symbol.for(`undici.globalDispatcher.${key}`)];
}

/** Returns a member that undici keeps under a symbol. @param {any} dispatcher @param {string} name */
function memberOf(dispatcher, name) {
	const key = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === name);
	return key && dispatcher[key];
}

/** Returns the options of a direct request or socket. @param {URL} relay @returns {Json} */
export function directRoute(relay) {
	const dispatcher = globalDispatcher();
	// Without this option, Bun would send even a request for loopback to HTTP_PROXY.
	if (relay.protocol !== "http:" || dispatcher?.constructor?.name !== "EnvHttpProxyAgent") return { proxy: false };
	// So would NODE_USE_ENV_PROXY. Node exports no Agent, but this dispatcher has one for the hosts in NO_PROXY.
	const agent = memberOf(dispatcher, "no proxy agent");
	demand(agent, "this EnvHttpProxyAgent offers no direct connection, and would send the token through HTTP_PROXY: use https");
	return { dispatcher: agent };
}

/**
 * Keeps Node from using HTTP/2 on a route. There, giving up a request ends only its stream, and the retry takes the same dead connection.
 * @param {Json} route @returns {Json}
 */
export function withoutHTTP2(route) {
	const usual = runtime && globalDispatcher();
	if (!usual) return route;
	/** @param {Json} request @param {Json} handler */
	const dispatch = (request, handler) => {
		// The program may have replaced fetch with that of an older undici, whose handlers Node's dispatcher refuses.
		const dispatcher = route.dispatcher ?? (handler.onRequestStart ? usual : globalDispatcher(1));
		return dispatcher.dispatch({ ...request, allowH2: false }, handler);
	};
	return { ...route, dispatcher: { dispatch, webSocketOptions: (route.dispatcher ?? usual).webSocketOptions } };
}

/** The way through the proxy that the environment names for the relay. */
export class Detour {
	#node = /** @type {NodeJS.Process} */ (runtime);
	/** @type {unknown} */
	#dispatcher;
	/** False while the program's own dispatcher chooses the way. */
	isUsed = true;

	/** @param {URL} proxy @param {URL} relay */
	constructor(proxy, relay) {
		this.proxy = proxy;
		this.relay = relay;
		this.name = `${proxy.hostname}:${endpointOf(proxy).port}`;
	}

	/** Returns the options of one request or socket. @returns {Json} */
	route() {
		if ("Bun" in globalThis) return { proxy: this.proxy.href }; // left to itself, Bun would misread the proxy's login
		// Node's dispatcher is an Agent unless the program, or NODE_USE_ENV_PROXY, has chosen a way of its own.
		const dispatcher = globalDispatcher();
		const kind = dispatcher?.constructor?.name;
		this.isUsed = kind === "Agent" || kind === "EnvHttpProxyAgent";
		if (kind !== "Agent") return {};
		if (!this.#dispatcher) {
			const settings = memberOf(dispatcher, "options")?.connect;
			this.#dispatcher = new dispatcher.constructor({
				connect: (/** @type {unknown} */ _, /** @type {Function} */ done) => void this.#tunnel(settings).then((socket) => done(null, socket), (error) => done(error, null)),
			});
		}
		return { dispatcher: this.#dispatcher };
	}

	/** Opens a connection to the relay with CONNECT. @param {object} [settings] for TLS, such as the program's authorities */
	async #tunnel(settings) {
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
		const secure = this.#node.getBuiltinModule("node:tls").connect({ servername: serverName(host), ...settings, socket, host, ALPNProtocols: ["http/1.1"] }, secured.resolve);
		const deadline = new Deadline(10_000, () => secure.destroy(new Error("the TLS handshake takes too long")));
		secure.on("error", secured.reject);
		await secured.promise.finally(() => deadline.clear());
		return secure;
	}
}
