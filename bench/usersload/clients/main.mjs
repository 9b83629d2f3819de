// Publishes or follows one session with a public JavaScript client, as doc.go describes.
// BENCH_TREE has our client, and NODE_PATH the peers'.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const SESSION = "bench";
const TYPE = "x.demo.message.text";
const TEXT = "thirty bytes of a model's text";
// How many events a publisher sends before it waits for their confirmation.
const WINDOW = 1000;

/**
 * @typedef {{ text: string, number: number, last: boolean }} Data
 * @typedef {object} Connection
 * @property {(data: Data) => void} publish
 * @property {() => Promise<unknown>} flush
 * @property {(handle: (data: Data) => void) => Promise<void>} follow resolves once no event can be missed
 */

const [kind, job, address] = process.argv.slice(2);

/** @param {string} what */
function exitWithout(what) {
	console.error(`${what} is not installed`);
	process.exit(3);
}

/** @param {string} name */
function requirePeer(name) {
	const require = createRequire(import.meta.url);
	try {
		require.resolve(name);
	} catch {
		exitWithout(name);
	}
	return require(name);
}

/**
 * Returns the event that a peer's user builds.
 * @param {Data} data
 */
function envelope(data) {
	return {
		aep: "0.1",
		id: crypto.randomUUID(),
		type: TYPE,
		time: new Date().toISOString(),
		source: `aep://host/agent/bench/session/${SESSION}`,
		agent: "bench",
		session: SESSION,
		epoch: 1,
		seq: data.number,
		capture: "full",
		data,
	};
}

/** @returns {Promise<Connection>} */
async function connectSluice() {
	/** @type {typeof import("@sluice-relay/client")} */
	const { connect } = await import(pathToFileURL(`${process.env.BENCH_TREE}/engine/client/js/client.mjs`).href);
	const sluice = connect({ url: `http://${address}`, agent: "bench" });
	const session = sluice.session(SESSION);
	/** @param {(data: Data) => void} handle */
	async function read(handle) {
		for await (const { event, gap } of sluice.follow({ filter: { session: SESSION }, cursor: "start" })) {
			if (!event) throw new Error(`a gap: ${gap}`);
			handle(/** @type {Data} */ (event.data));
		}
	}
	return {
		publish: (data) => session.emit(TYPE, data),
		flush: () => sluice.flush(),
		follow: async (handle) => void read(handle),
	};
}

/** @returns {Promise<Connection>} */
async function connectJetStream() {
	/** @type {typeof import("@nats-io/transport-node")} */
	const { connect } = requirePeer("@nats-io/transport-node");
	/** @type {typeof import("@nats-io/jetstream")} */
	const { jetstream } = requirePeer("@nats-io/jetstream");
	const client = jetstream(await connect({ servers: address }));
	/** @type {Promise<unknown>[]} */
	const pending = [];
	/** @param {(data: Data) => void} handle */
	async function read(handle) {
		const consumer = await client.consumers.get(SESSION);
		for await (const message of await consumer.consume()) {
			handle(/** @type {{ data: Data }} */ (message.json()).data);
		}
	}
	return {
		publish: (data) => pending.push(client.publish(SESSION, JSON.stringify(envelope(data)))),
		flush: () => Promise.all(pending.splice(0)),
		follow: async (handle) => void read(handle),
	};
}

/**
 * Restores the order of events, which Centrifugo's client does not keep in a burst on Node.
 * @param {(data: Data) => void} handle
 * @returns {(data: Data) => void}
 */
function reorder(handle) {
	/** @type {Map<number, Data>} At most one burst, after which a lost event fails the step. */
	const early = new Map();
	let next = 0;
	return (data) => {
		if (data.number > next) {
			early.set(data.number, data);
			return;
		}
		handle(data);
		next++;
		for (let due = early.get(next); due; due = early.get(next)) {
			early.delete(next);
			handle(due);
			next++;
		}
	};
}

/** @returns {Promise<Connection>} */
async function connectCentrifugo() {
	/** @type {typeof import("centrifuge")} */
	const { Centrifuge } = requirePeer("centrifuge");
	const client = new Centrifuge(`ws://${address}/connection/websocket`);
	client.connect();
	await client.ready();
	/** @type {Promise<unknown>[]} */
	const pending = [];
	return {
		publish: (data) => pending.push(client.publish(SESSION, envelope(data))),
		flush: () => Promise.all(pending.splice(0)),
		follow(handle) {
			const inOrder = reorder(handle);
			const subscription = client.newSubscription(SESSION);
			subscription.on("publication", ({ data: event }) => inOrder(event.data));
			subscription.subscribe();
			return subscription.ready();
		},
	};
}

/** @param {Connection} connection */
async function publish(connection) {
	console.log("ready");
	let sent = 0;
	for await (const line of createInterface({ input: process.stdin })) {
		const [count, rate] = line.split(" ").map(Number);
		const began = performance.now();
		for (let i = 0; i < count; i++) {
			// A timer takes whole milliseconds, and fires up to one early.
			const early = rate && began + (i * 1000) / rate - performance.now();
			if (early > 0) await sleep(Math.ceil(early));
			const last = i === count - 1;
			connection.publish({ text: TEXT, number: sent + i, last });
			if (last || (i + 1) % WINDOW === 0) await connection.flush();
		}
		sent += count;
		console.log("done");
	}
}

/** @param {Connection} connection */
async function follow(connection) {
	let next = 0;
	await connection.follow(({ number, last }) => {
		if (number !== next) {
			console.error(`got event ${number} instead of ${next}`);
			process.exit(1);
		}
		next++;
		if (last) console.log("done");
	});
	console.log("ready");
}

if (parseInt(process.versions.node) < 26) exitWithout("Node 26");
/** @type {Record<string, () => Promise<Connection>>} */
const connectors = { sluice: connectSluice, nats: connectJetStream, centrifugo: connectCentrifugo };
const connection = await connectors[kind]();
await (job === "publish" ? publish(connection) : follow(connection));
