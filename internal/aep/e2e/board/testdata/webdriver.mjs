// One window of WebKitGTK, driven over WebDriver. Playwright drives only its own build of WebKit.
import assert from "node:assert/strict";
import { patience, until, webDriver } from "./setup.mjs";

export const enter = "\uE007";

/** @param {string} path @param {object} body @returns {Promise<any>} */
async function post(path, body) {
	const response = await fetch(webDriver + path, { method: "POST", body: JSON.stringify(body), signal: AbortSignal.timeout(2 * patience) });
	const { value } = await response.json();
	assert(response.ok, `${path} ${JSON.stringify(body)}: ${value?.error}: ${value?.message}`);
	return value;
}

const { sessionId } = await post("/session", { capabilities: { alwaysMatch: { timeouts: { script: patience, implicit: patience } } } });
const session = `/session/${sessionId}`;

/** Waits for an element, and returns its path. @param {string} selector */
async function locate(selector) {
	const [id] = Object.values(await post(`${session}/element`, { using: "css selector", value: selector }));
	return `${session}/element/${id}`;
}

/** @param {string} url */
export const visit = (url) => post(`${session}/url`, { url });

/** @param {string} selector */
export const click = async (selector) => post(`${await locate(selector)}/click`, {});

/** @param {string} selector @param {string} text */
export const type = async (selector, text) => post(`${await locate(selector)}/value`, { text });

/** @type {<A extends unknown[], R>(code: (...args: A) => R, ...args: A) => Promise<Awaited<R>>} Runs a function in the page. */
export const evaluate = (code, ...args) => post(`${session}/execute/sync`, { script: `return (${code})(...arguments)`, args });

/** @param {string} selector @param {string} [text] that the element must contain */
export async function awaitElement(selector, text = "") {
	await until(() => evaluate((all, part) => [...document.querySelectorAll(all)].some((element) => element.textContent.includes(part)), selector, text));
}

/** @param {number} width in pixels; the toolbar needs about 450 */
export async function resize(width) {
	await post(`${session}/window/rect`, { width, height: 880 });
	await until(async () => Math.abs((await evaluate(() => innerWidth)) - width) < 50);
}
