/// <reference lib="esnext.collection" />
// Starts a worker for each job that can go on: after an answer, at the start, and every hour.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@sluice-relay/client";
import { Jobs } from "./jobs.mjs";
import { agent, ownFleet } from "./relay.mjs";
import { approvers } from "./shop.mjs";

const jobs = new Jobs(await ownFleet());
const sluice = connect();

/** @param {string} id */
const wake = (id) => once(spawn(process.execPath, [`${import.meta.dirname}/worker.mjs`, id], { stdio: "inherit" }), "exit");

/** Wakes the unfinished jobs, or only that one. It skips a job only while its question is open and lists today's approvers. @param {string} [only] */
async function sweep(only) {
	const unfinished = jobs.unfinished(only);
	if (unfinished.length === 0) return;
	const { approvals } = await sluice.approvals(only ? { session: only } : { state: "open" });
	const open = Map.groupBy(approvals.filter(({ state }) => state === "open"), ({ session }) => session);
	for (const { id, questions, outcome } of unfinished) {
		const question = Object.values(questions).findLast(({ answer }) => !answer);
		const record = open.get(id)?.find(({ key }) => key === question?.key);
		const isWaiting = question && record && new Set(record.from).symmetricDifference(new Set(approvers(question))).size === 0;
		if (!isWaiting || outcome !== undefined) await wake(id);
	}
}

async function onAnswers() {
	const filter = { sluicekept: true, agent, type: ["attention.answered", "attention.resolved", "attention.timeout"] };
	for await (const { event } of sluice.follow({ filter, cursor: "start" })) {
		if (event) await sweep(String(event.sluiceasker)).catch(console.error);
	}
}

async function everyHour() {
	for (;;) {
		await sweep().then(() => console.log(`swept the fleet ${jobs.fleet}`), console.error);
		await sleep(3_600_000);
	}
}

await Promise.all([onAnswers(), everyHour()]);
