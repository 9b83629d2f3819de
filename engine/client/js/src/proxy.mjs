// Which proxy the environment names for the relay (R4100 to R4102).

import { demand } from "./errors.mjs";
import { runtime, variable } from "./host.mjs";

/** @param {string} name */
const setting = (name) => variable(name) || variable(name.toUpperCase()) || "";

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
export const endpointOf = ({ hostname, port, protocol }) => ({ host: hostname.replace(/[[\]]/g, ""), port: Number(port) || (protocol === "https:" ? 443 : 80) });

/** Reports whether a host, as URL spells it, means this machine. That is wider than isLoopback, which lets a token travel unencrypted. @param {string} host */
const isLocal = (host) => /^((.+\.)?localhost\.?|127(\.\d+){3}|0\.0\.0\.0|::1?|::ffff:(7f\w\w:\w+|0:0))$/.test(host);

/** Reports whether a proxy would read the token, and the user has not allowed that (R4453). @param {URL} relay */
const forbidsProxy = (relay) => relay.protocol === "http:" && variable("SLUICE_PLAIN_PROXY") !== "1";

/**
 * Returns the proxy that the environment names for the relay. It returns false if the way must be direct, and undefined if nothing is said.
 * @param {URL} relay @returns {URL | false | undefined}
 */
export function proxyFor(relay) {
	if (!runtime) return undefined;
	return forbidsProxy(relay) ? false : namedProxy(relay);
}

/** Reports whether only SLUICE_PLAIN_PROXY is missing for a way through a proxy. @param {URL} relay */
export const skipsPlainProxy = (relay) => Boolean(runtime && forbidsProxy(relay) && setting("http_proxy") && namedProxy(relay));

/** Is like proxyFor, but without R4453. @param {URL} relay */
function namedProxy(relay) {
	const { host, port } = endpointOf(relay);
	if (isLocal(host) || isExempt(setting("no_proxy"), host, port)) return false;
	const given = setting(relay.protocol === "https:" ? "https_proxy" : "http_proxy");
	if (!given) return undefined;
	// Unescaped, these characters would turn a part of the password into the host, or spoil the login.
	const unescaped = /[/\\?#]|%(?![\da-f]{2})/gi;
	const escaped = given.trim().replace(/^(\w+:\/\/)?(.*@)?/s, (_, scheme = "http://", login = "") => scheme + login.replace(unescaped, encodeURIComponent));
	return /^https?:/i.test(escaped) && URL.canParse(escaped) && new URL(escaped);
}

/** Refuses a host that would show a token to the proxy, because it cannot be told to connect directly. @param {URL} relay */
export function demandDirectWay(relay) {
	const isOldBun = /^1\.([0-3]\.|4\.[0-2]\b)/.test(runtime?.versions?.bun ?? "");
	const isDeno = runtime !== undefined && "Deno" in globalThis;
	if (!(isOldBun || isDeno) || !forbidsProxy(relay) || !setting("http_proxy")) return;
	const { host, port } = endpointOf(relay);
	const list = isOldBun ? setting("no_proxy").replace(/[^\s,]+\/\d+/g, "") : setting("no_proxy"); // that Bun ignores networks
	const sender = isOldBun ? "Bun before 1.4.3" : "Deno";
	demand(isExempt(list, host, port), `${sender} would send the token for ${relay.origin} through HTTP_PROXY: list ${host} in NO_PROXY, or set SLUICE_PLAIN_PROXY=1 to allow that`);
}
