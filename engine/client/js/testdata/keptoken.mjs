// Which token a client with keepToken sends, on a simulated clock.

import assert from "node:assert/strict";
import { mock } from "node:test";
import { connect } from "../client.mjs";

const epoch = 1_800_000_000; // seconds
mock.timers.enable({ apis: ["setTimeout", "Date"], now: epoch * 1000 });
performance.now = () => Date.now();

/** @type {Set<string>} */
const revoked = new Set();

// The list's cursor shows the token of the request.
globalThis.fetch = async (/** @type {unknown} */ _, /** @type {any} */ { headers }) => {
	const token = headers.Authorization?.slice("Bearer ".length);
	if (token && !revoked.has(token)) return Response.json({ sessions: [], cursor: token });
	return Response.json({ error: "unauthorized", detail: "bad token" }, { status: 401 });
};

/** @param {number} ms */
async function pass(ms) {
	for (let left = ms; left >= 0; left -= 50) {
		await new Promise(setImmediate);
		if (left > 0) mock.timers.tick(50);
	}
}

/** @param {object} claims */
const tokenWith = (claims) => `head.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.signature`;
/** Returns a token for a minute. @param {string} sub @param {number} offset the seconds by which the issuer's clock is ahead */
const signed = (sub, offset = 0) => tokenWith({ sub, iat: Date.now() / 1000 + offset, exp: Date.now() / 1000 + offset + 60 });
/** @param {number} ms @param {unknown} result */
const slowly = (ms, result) => () => new Promise((resolve) => setTimeout(resolve, ms, result));
const down = () => Promise.reject(new Error("the site is down"));
const failed = /^unreachable: .*the token function failed: the site is down/;
const signedOut = /^unauthorized: the user is signed out/;

function page(keepToken = true) {
	/** @type {any} */
	let source;
	const sluice = connect({ url: "https://relay.example", token: () => source(), keepToken, timeout: 8000, onProblem() {} });
	/** Begins a request, for which the token function does or returns `next`. @param {unknown} next */
	function begin(next) {
		source = typeof next === "function" ? next : () => next;
		const began = Date.now();
		const call = { outcome: "", ms: -1 };
		sluice.sessions().then(({ cursor }) => cursor, (error) => `${error.kind}: ${error.message}`).then((outcome) => {
			Object.assign(call, { outcome, ms: Date.now() - began });
		});
		return call;
	}
	/** Returns the token that the relay has taken, or the error. @param {unknown} next @param {number} limit */
	async function request(next, limit = 8500) {
		const call = begin(next);
		while (call.ms < 0) await pass(50);
		assert.ok(call.ms <= limit, `${call.outcome} took ${call.ms} ms`);
		return call.outcome;
	}
	return { begin, request };
}

/** Returns a page that has kept Alice's token. */
async function alicesPage(alice = signed("alice")) {
	const opened = page();
	assert.equal(await opened.request(alice), alice);
	return { ...opened, alice };
}

{ // Without the option, nothing is kept, and an empty result is retried.
	const { request } = page(false);
	await request(signed("alice"));
	assert.match(await request(down), failed);
	assert.match(await request(""), /^unauthorized: the server answers 401/);
}

{ // The kept token replaces a function that throws or hangs, but not one that is fast enough.
	const { request, alice } = await alicesPage();
	assert.equal(await request(down, 200), alice);
	assert.equal(await request(() => new Promise(() => {}), 2300), alice);
	const bob = signed("bob");
	assert.equal(await request(slowly(1900, bob)), bob);
	assert.equal(await request(down), bob);
}

{ // With nothing kept, a slow function is awaited.
	const alice = signed("alice");
	assert.equal(await page().request(slowly(5000, alice)), alice);
}

// A token is kept for its lifetime, whatever the issuer's clock says. Getting it again adds no time.
for (const make of [() => signed("alice"), () => signed("alice", 3600), () => signed("alice", -3600), () => tokenWith({ exp: Date.now() / 1000 + 60 })]) {
	const { request, alice } = await alicesPage(make());
	mock.timers.tick(58_000);
	await request(alice);
	assert.equal(await request(down), alice);
	mock.timers.tick(2000);
	assert.match(await request(down), failed);
}

// A token without an expiry is used, but not kept. The former user's is forgotten all the same.
for (const other of ["opaque", "a.b.c", tokenWith({ sub: "bob" }), tokenWith({ exp: "never" }), tokenWith({ exp: null })]) {
	const { request } = await alicesPage();
	assert.equal(await request(other), other);
	assert.match(await request(down), failed);
}

for (const empty of ["", " \n", null, undefined]) {
	const { request, alice } = await alicesPage();
	assert.match(await request(empty, 200), signedOut);
	assert.match(await request(down), failed);
	assert.equal(await request(alice), alice); // she has signed in again
	assert.equal(await request(down), alice);
}

{ // A result that is no token, such as a login page, also forgets the token.
	const { request } = await alicesPage();
	assert.match(await request("<html>\n</html>"), /^unauthorized: a token has only printable/);
	assert.match(await request(down), failed);
}

{ // The relay's refusal forgets the token. That alone does not show that the user is signed out.
	const { request, alice } = await alicesPage();
	revoked.add(alice);
	assert.match(await request(down), failed);
	assert.match(await request(alice, 500), /^unauthorized: the relay does not accept the token/);
	const renewed = signed("alice");
	const results = [alice, renewed];
	assert.equal(await request(() => results.shift()), renewed);
}

{ // A result counts although it comes after the kept token has stood in for it.
	const { request, alice } = await alicesPage();
	const bob = signed("bob");
	assert.equal(await request(slowly(3000, bob)), alice);
	await pass(1000);
	assert.equal(await request(down), bob);
	assert.equal(await request(slowly(3000, "")), bob);
	assert.match(await request(slowly(3000, "")), signedOut);
}

// The former user's token comes after the result of a later call. Not even its own request uses it.
for (const delay of [1000, 3000]) {
	for (const next of [signed("bob"), "opaque", ""]) {
		const { begin, request, alice } = await alicesPage();
		const early = begin(slowly(delay, alice));
		await pass(100);
		await request(next);
		await pass(delay);
		if (next === "") assert.match(early.outcome, signedOut);
		else assert.equal(early.outcome, next);
		assert.notEqual(await request(down), alice);
	}
}

{ // An empty result forgets the token even if a later call has overtaken it.
	const { begin, request, alice } = await alicesPage();
	begin(slowly(3000, ""));
	await pass(100);
	await request(alice);
	await pass(3000);
	assert.match(await request(down), failed);
}

assert.throws(() => connect({ url: "https://relay.example", token: "t", keepToken: /** @type {any} */ ("yes") }), { kind: "usage" });
console.log("passed");
