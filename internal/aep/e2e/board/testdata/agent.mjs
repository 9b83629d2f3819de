// A scripted agent. It acknowledges nothing by itself, so that a scenario can
// look at the page between the steps of a command.
import { once } from "node:events";
import WebSocket from "ws";
import { problems, relay, until } from "./setup.mjs";

/** @typedef {{id: string, type: string, session: string, subject?: string, run?: string, capture?: string, data?: any}} Command */

const allCommands = ["control.attention.respond", "control.cancel", "control.pause", "control.resume", "x.sluice.control.instruct"];

/**
 * Returns the payload of a request for permission, as the adapter writes it.
 * @param {string} command
 * @param {{description?: string, incomplete?: boolean}} [more]
 */
export function permission(command, { description = "Tidy up", incomplete } = {}) {
	const before = "Permission requested: Bash — ";
	return {
		kind: "permission",
		prompt: `${before}${command} (${description})`,
		command: { start: before.length, end: before.length + [...command].length, incomplete },
		options: [{ id: "allow", label: "Allow" }, { id: "deny", label: "Deny" }],
		respond_via: ["control"],
	};
}

/** Connects to the relay, where it can run many sessions. */
export async function connect({ token = "secret-blue", accepts = allCommands } = {}) {
	const socket = new WebSocket(`${relay.replace("http", "ws")}/socket`, { headers: token ? { Authorization: `Bearer ${token}` } : {} });
	await once(socket, "open");
	const connection = new Connection(socket);
	connection.send({ type: "hello", versions: ["0.1"], role: "emitter", capabilities: { control: { accepts } } });
	return connection;
}

class Connection {
	/** @type {Command[]} Those that nextCommand has not returned. */
	commands = [];
	#pongs = 0;

	/** @param {WebSocket} socket */
	constructor(socket) {
		this.socket = socket;
		socket.on("error", () => {}); // a scenario may kill the relay
		socket.on("message", (text) => {
			const message = JSON.parse(String(text));
			if (message.type === "error") problems.push(`the relay refuses an agent: ${text}`);
			else if (message.type === "pong") this.#pongs++;
			else if (message.aep) this.commands.push(message);
		});
	}

	/** @param {object} message */
	send(message) {
		this.socket.send(JSON.stringify(message));
	}

	/** Waits until the relay has taken all that was sent. */
	async flush() {
		const pongs = this.#pongs;
		this.send({ type: "ping" });
		await until(() => this.#pongs > pongs);
	}

	async nextCommand() {
		await until(() => this.commands.length > 0);
		return /** @type {Command} */ (this.commands.shift());
	}

	/**
	 * Starts a session without a run.
	 * @param {string} session
	 * @param {object} [members] replace those of all its events
	 * @param {object} [data] of session.started
	 */
	open(session, members, data) {
		const opened = new Session(this, { session, ...members });
		opened.emit("session.started", data, { run: undefined });
		return opened;
	}

	/** Starts a session and its run. @type {Connection["open"]} */
	start(session, members, data) {
		const started = this.open(session, members, data);
		started.emit("run.started");
		return started;
	}
}

class Session {
	#seq = 0;

	/**
	 * @param {Connection} connection
	 * @param {object} members
	 */
	constructor(connection, members) {
		this.connection = connection;
		this.members = {
			aep: "0.1", source: "aep://laptop/agent/coder", agent: "coder", run: "r1", capture: "redacted",
			sluiceproject: "shop", sluiceperson: "alice", ...members,
		};
	}

	/**
	 * Publishes an event and returns its ID.
	 * @param {string} type
	 * @param {object} [data]
	 * @param {object} [members]
	 */
	emit(type, data, members) {
		const id = crypto.randomUUID();
		this.connection.send({ id, type, time: new Date(), ...this.members, seq: this.#seq++, data, ...members });
		return id;
	}

	/** @param {object} data */
	ask(data) {
		return this.emit("attention.requested", data, { severity: "notice" });
	}

	/** @param {Command} command */
	accept(command) {
		this.emit("control.accepted", undefined, { cause: command.id });
	}

	/**
	 * Ends the question that a command answers.
	 * @param {Pick<Command, "id" | "subject" | "data">} command
	 * @param {object} [members]
	 */
	resolve({ id, subject, data }, members) {
		const answered = this.emit("attention.answered", { answer: data.answer, via: "control" }, { cause: id, subject, ...members });
		this.emit("attention.resolved", { resolution: "answered" }, { cause: answered, subject });
	}
}
