// Opens the manual's dashboard once for each of two fleets, and acts from inside
// each page with its token (fleets_test.go). Posts "ok" or the first failure.
const relay = new URLSearchParams(location.search).get("relay");

/**
 * Waits until read returns want.
 * @param {string} what
 * @param {() => unknown} read
 * @param {unknown} want
 */
async function expect(what, read, want) {
	for (const deadline = Date.now() + 30_000; JSON.stringify(read()) !== JSON.stringify(want); ) {
		if (Date.now() > deadline) throw new Error(`${what}: ${JSON.stringify(read())}, want ${JSON.stringify(want)}`);
		await new Promise((resolve) => setTimeout(resolve, 10));
	}
}

/**
 * Returns an event. Its source and default ID are the same in every fleet.
 * @param {string} type
 * @param {string} session
 * @param {number} [seq]
 */
function event(type, session, seq, id = `${session}-${seq}`) {
	return { aep: "0.1", id, type, time: new Date(), source: "urn:test", agent: "a", session, seq, run: "r" };
}

class Dashboard {
	frame = document.createElement("iframe");

	/**
	 * @param {string} fleet
	 * @param {string} type Of the fleet's events, so that a row shows who published it.
	 */
	constructor(fleet, type) {
		this.fleet = fleet;
		this.type = type;
		this.token = `token-of-the-fleet-${fleet}`;
		this.frame.src = `examples/#${this.token}`;
	}

	get window() {
		return /** @type {Window & typeof globalThis} */ (this.frame.contentWindow);
	}

	/** @param {string} id */
	text(id) {
		return this.window.document.getElementById(id)?.textContent ?? "";
	}

	/** Loads the page anew, which fetches the history. */
	async load() {
		this.frame.remove();
		document.body.append(this.frame);
		await new Promise((resolve) => this.frame.addEventListener("load", resolve, { once: true }));
	}

	/** @param {string[]} rows All rows, each as "SESSION SEQ". */
	async shows(...rows) {
		const want = rows.map((row) => `${row} ${this.type}`);
		await expect(`${this.fleet}: rows`, () => this.text("events").trim().split("\n").sort(), want);
	}

	/** @param {string[]} rows All that the fleet's buffers hold, each as "SESSION SEQ". */
	async holds(...rows) {
		const response = await this.window.fetch(`http://${relay}/stream?from=all&live=0&access_token=${this.token}`);
		const events = [...(await response.text()).matchAll(/^data: (.*)$/gm)].map((match) => JSON.parse(match[1]));
		const held = events.map((e) => `${e.session} ${e.seq} ${e.type}`).sort();
		await expect(`${this.fleet}: buffers`, () => held, rows.map((row) => `${row} ${this.type}`));
	}

	/** @param {string[]} rows Each as "SESSION SEQ". */
	async publish(...rows) {
		const { send } = await this.connect({ role: "emitter" });
		for (const row of rows) {
			const [session, seq] = row.split(" ");
			send(event(this.type, session, Number(seq)));
			await expect(`${this.fleet}: ${row}`, () => this.text("events").includes(`${row} ${this.type}`), true);
		}
	}

	/** @param {object} hello */
	async connect(hello) {
		const socket = new this.window.WebSocket(`ws://${relay}/socket?access_token=${this.token}`);
		/** @type {string[]} The error code, else the ID, else the type of each frame. */
		const received = [];
		const send = (/** @type {object} */ message) => socket.send(JSON.stringify(message));
		socket.onopen = () => send({ type: "hello", versions: ["0.1"], identity: { agent: "a" }, ...hello });
		socket.onmessage = ({ data }) => {
			const message = JSON.parse(data);
			received.push(message.code ?? message.id ?? message.type);
		};
		const got = (/** @type {string[]} */ ...want) => expect(`${this.fleet}: frames`, () => received, ["hello", ...want]);
		await got();
		return { send, got };
	}

	/** Starts an agent with the session "shared" and one named after the fleet. */
	async startAgent() {
		const agent = await this.connect({ role: "emitter", capabilities: { control: { accepts: ["control.cancel"] } } });
		for (const session of [this.fleet, "shared"]) agent.send(event(this.type, session, 0));
		await this.shows(`${this.fleet} 0`, "shared 0");
		return agent;
	}

	/** @param {Dashboard} other */
	async command(other) {
		const operator = await this.connect({ role: "consumer" });
		for (const session of ["shared", other.fleet]) operator.send(event("control.cancel", session, undefined, `${this.fleet}-${session}`));
		await operator.got("no-route");
	}
}

async function run() {
	const blue = new Dashboard("blue", "progress.status");
	const green = new Dashboard("green", "run.started");
	await Promise.all([blue.load(), green.load()]);

	// A command reaches only the agent of its own fleet.
	const agents = [await blue.startAgent(), await green.startAgent()];
	await blue.command(green);
	await green.command(blue);
	await agents[0].got("blue-shared");
	await agents[1].got("green-shared");

	// Each publishes under the other's session name. Events arrive in order, so a
	// leaked one would be shown before the page's own next event.
	await blue.publish("green 1");
	await green.publish("blue 1");
	await blue.publish("shared 1");
	await green.shows("blue 1", "green 0", "shared 0");
	await blue.shows("blue 0", "green 1", "shared 0", "shared 1");
	await agents[0].got("blue-shared");

	// Each exceeds the limits of 3 sessions and 2 events, and trims only itself.
	const flood = ["shared 2", "shared 3", "x 0", "y 0", "z 0", "z 1", "z 2"];
	await Promise.all([blue.load(), green.load()]); // disconnects the agents
	await green.publish(...flood);
	await blue.holds("blue 0", "green 1", "shared 0", "shared 1");
	await blue.publish(...flood, "z 3");
	await green.holds("x 0", "y 0", "z 1", "z 2");
	await blue.holds("x 0", "y 0", "z 2", "z 3");
	return "ok";
}

await fetch("result", { method: "POST", body: await run().catch(String) });
