// The conversation on one WebSocket (R2757).

import { dial } from "./dial.mjs";
import { boundedWait, Denial, Disconnect, patienceFor, slowestTime } from "./failures.mjs";
import { parseMessage } from "./integers.mjs";
import { Deadline, deferred, onAbort, onWake } from "./time.mjs";
import { MiB } from "./values.mjs";

/** @import { Link } from "./dial.mjs" */
/** @import { TokenUse } from "./login.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Json } from "./values.mjs" */

/** One WebSocket. It greets the relay, answers its pings, and notices silence (R3340 to R3342). */
export class Connection {
	#end = deferred();
	#disconnect = new Disconnect("the connection has ended");
	#watchdog;
	/** @type {Deadline | undefined} */
	#failure;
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
	/** When the process last went on after a pause (R3342). */
	wokenAt = 0;
	/** Called when the WebSocket's handshake is complete. */
	onOpen = () => {};

	/**
	 * @param {Relay} relay @param {TokenUse} use @param {"publish" | "control" | "observe"} right @param {AbortSignal} signal
	 * @param {number} stretch multiplies the time limits
	 */
	static async open(relay, use, right, signal, stretch = 1) {
		const token = await relay.token(use, signal);
		signal.throwIfAborted();
		return new Connection(relay, token, right, await dial(relay, token, relay.route(), signal), stretch);
	}

	/** @param {Relay} relay @param {string} token @param {string} right @param {Link} link @param {number} stretch */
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
				const message = parseMessage(data) ?? {};
				const result = this.#hear(message) ? receive(message, data) : undefined;
				if (result !== undefined) this.#end.resolve(result);
			} catch (error) {
				socket.onmessage = null;
				this.#end.reject(error);
			}
		};
		socket.onerror = () => this.#end.resolve(); // does not rely on a close event to follow
		socket.onclose = ({ code }) => {
			this.#disconnect.closeCode = code;
			this.#end.resolve();
		};
		if (this.link.isOpen) this.#greet(capabilities);
		const forgetAbort = onAbort(signal, () => this.#end.reject(signal.reason));
		const forgetWake = onWake(() => this.#check());
		const meter = setInterval(() => this.#noteBytes(), 500);
		const result = await this.#end.promise.finally(() => {
			forgetAbort();
			forgetWake();
			clearInterval(meter);
			this.#watchdog.clear();
			this.cancelFailure();
			Object.assign(socket, { onopen: null, onmessage: null, onerror: null, onclose: null });
			hangUp();
		});
		if (result !== undefined) return result;
		if (this.#isOpen) throw this.#disconnect;
		// A WebSocket hides why its handshake failed, so ask over HTTP. Without a token, use a route that checks the origin too.
		const ask = () => this.relay.read(this.token ? "/.well-known/aep" : "/connections", this.token, signal);
		const { fallBack } = this.link;
		if (!fallBack) await ask();
		const link = await fallBack?.(ask);
		if (!link) throw new Error("the WebSocket handshake has failed");
		this.link = link;
		this.#end = deferred();
		this.#disconnect.closeCode = 0;
		this.#watchdog.reset(this.#patience);
		return this.converse(capabilities, signal, receive);
	}

	/** @param {string} text */
	send(text) {
		const { socket } = this.link;
		if (socket.readyState > 1) return; // it is closing, and workerd would throw
		this.link.joiner?.expect();
		socket.send(text);
	}

	/** Joins the messages that a function sends, where the host allows it. @param {() => void} write must run no code of the program */
	joinWrites(write) {
		const { joiner } = this.link;
		joiner?.start();
		try {
			write();
		} finally {
			joiner?.flush();
		}
	}

	/** @param {"caller" | "check"} waiter */
	ping(waiter = "caller") {
		this.send(`{"type":"ping","t":${Date.now()}}`);
		this.#pings.push(waiter);
		if (this.#pings.length === 1) this.#watchdog.shorten(this.#limit());
	}

	/** Ends the conversation with an error, unless cancelFailure is called in time. @param {number} ms @param {Error} error */
	failAfter(ms, error) {
		this.cancelFailure();
		this.#failure = new Deadline(ms, () => this.#end.reject(error));
	}

	cancelFailure() {
		this.#failure?.clear();
	}

	endStretch() {
		this.stretch = 1;
		this.#watchdog.shorten(this.#limit());
	}

	#check() {
		this.wokenAt = performance.now();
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
		this.#watchdog.reset(this.#patience); // the handshake's response is no silence
		this.onOpen();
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
		this.#patience = patienceFor(heartbeat) || 60_000; // by default a relay pings every 25 s
		this.relay.hasAnswered = true;
	}
}
