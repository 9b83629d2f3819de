// Stores and locks the jobs of one fleet, on one machine.

import { mkdirSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";

/** @import { Answer, AskOptions } from "@sluice-relay/client" */
/** @typedef {{invoice: string, euros: number}} Refund */
/** What a question shows, and what it is about. `after` has allowed it already. @typedef {{prompt: string, options: AskOptions, args: Refund, after?: string}} Wording */
/** @typedef {Wording & {key: string, tries: number, answer?: Answer}} Question */
/** @typedef {{key: string, args: Refund, triedAt: number, isPaid: boolean}} Payment */
/** @typedef {{questions: Record<string, Question>, payments: Record<string, Payment>, failures: number, outcome?: string}} Progress */
/** @typedef {ReturnType<Jobs["lock"]>} Job */

/** An error that no retry can mend. It ends the job. */
export class Fatal extends Error {}

export class Jobs {
	#db;

	/** @param {string} fleet */
	constructor(fleet) {
		this.fleet = fleet;
		this.folder = `jobs/${fleet}`;
		mkdirSync(`${this.folder}/locks`, { recursive: true });
		this.#db = new DatabaseSync(`${this.folder}/jobs.db`, { timeout: 60_000 });
		this.#db.exec("CREATE TABLE IF NOT EXISTS jobs (id TEXT PRIMARY KEY, prompt TEXT, closed DEFAULT 0, progress TEXT, state TEXT)");
	}

	/** @param {string} id @param {string} prompt */
	create(id, prompt) {
		const progress = JSON.stringify({ questions: {}, payments: {}, failures: 0 });
		this.#db.prepare("INSERT OR IGNORE INTO jobs (id, prompt, progress) VALUES (?, ?, ?)").run(id, prompt, progress);
	}

	/** Lists the jobs that are not closed, or only that one. @param {string} [id] @returns {(Progress & {id: string})[]} */
	unfinished(id) {
		const sql = "SELECT id, progress FROM jobs WHERE NOT closed";
		const rows = id === undefined ? this.#db.prepare(sql).all() : this.#db.prepare(`${sql} AND id = ?`).all(id);
		return rows.map((row) => ({ id: row.id, ...JSON.parse(String(row.progress)) }));
	}

	/** Waits for the job's lock, which ends with this process at the latest. @param {string} id */
	lock(id) {
		const db = this.#db;
		const held = new DatabaseSync(`${this.folder}/locks/${encodeURIComponent(id)}.lock`, { timeout: 600_000 });
		held.exec("BEGIN EXCLUSIVE");
		const row = db.prepare("SELECT * FROM jobs WHERE id = ?").get(id);
		if (!row) throw new Error(`the fleet ${this.fleet} has no job ${id}`);
		return {
			id, fleet: this.fleet, folder: this.folder, prompt: String(row.prompt), isClosed: Boolean(row.closed),
			/** @type {Progress} */
			progress: JSON.parse(String(row.progress)),
			/** The framework's own. @type {any} */
			state: JSON.parse(String(row.state)),
			save() {
				db.prepare("UPDATE jobs SET closed = ?, progress = ?, state = ? WHERE id = ?")
					.run(Number(this.isClosed), JSON.stringify(this.progress), JSON.stringify(this.state), id);
			},
			[Symbol.dispose]: () => held.close(),
		};
	}
}
