// Stands for your payment service. Replace it.

import { DatabaseSync } from "node:sqlite";

/** How long the service surely remembers a key, in milliseconds. For one that promises a day, this leaves an hour to spare. */
export const memory = 23 * 3_600_000;

/** Pays, unless it remembers the key. @param {import("./jobs.mjs").Refund} args @param {string} idempotencyKey */
export async function refund({ invoice, euros }, idempotencyKey) {
	using db = new DatabaseSync("bank.db", { timeout: 60_000 });
	db.exec("CREATE TABLE IF NOT EXISTS payments (idempotency_key UNIQUE, invoice, euros)");
	db.prepare("INSERT OR IGNORE INTO payments VALUES (?, ?, ?)").run(idempotencyKey, invoice, euros);
}
