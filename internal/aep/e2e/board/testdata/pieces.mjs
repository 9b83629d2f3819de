// Scenarios for replies that come in pieces.
import assert from "node:assert/strict";
import { connect } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, openBoard, scrollBackTo } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

const delta = "x.sluice.message.delta";
const replied = "x.sluice.message.replied";

/** Waits until the last reply has a text and a state. @param {Page} page @param {string} text @param {string} state */
async function awaitReply(page, text, state) {
	const parts = page.locator(".part > .reply").last().locator(".how, .said-text");
	await until(async () => (await parts.allTextContents()).join("|") === `${state}|${text.trim()}`);
}

export async function aStreamedReplyIsOneEntry() {
	const agent = await connect();
	const session = agent.start("s1");
	const prompt = "Where is my order?";
	session.emit("message.user.submitted", { text: prompt });
	const page = await openBoard("token=secret-blue&session=s1");
	await awaitText(page, prompt);
	let text = "";
	let index = 0;
	/** @param {string} state */
	const check = async (state) => {
		await awaitReply(page, text, state);
		await scrollBackTo(page, "Session started");
		assert.deepEqual(await page.locator("#entries .what").allInnerTexts(), ["Session started", "Run started", "Prompt", "Agent"]);
	};
	/** Waits for the page after each batch, because a relay may drop the pieces of a slow reader. @param {number} batches */
	const write = async (batches) => {
		for (let batch = 0; batch < batches; batch++) {
			for (const end = index + 300; index < end; index++) {
				session.emit(delta, { text: `${index} `, index }, { subject: "m", severity: "debug" });
				text += `${index} `;
			}
			await check("writing");
		}
	};
	await write(10);
	await page.reload();
	await check("writing");
	await write(7); // now more than the page's limit of other events
	session.emit(replied, { text, pieces: index }, { subject: "m" });
	await check("");
	await page.reload();
	await check("");
}

export async function aStreamedReplySaysWhatItLacks() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openBoard("token=secret-blue&session=s1");
	/** @param {string} subject @param {number} index @param {string} text */
	const write = (subject, index, text) => session.emit(delta, { text, index }, { subject, severity: "debug" });

	write("gap", 0, "<b>On");
	write("gap", 0, "<b>On");
	write("gap", 2, "way");
	await awaitReply(page, "<b>On […] way", "writing · parts are missing");
	session.emit(replied, { text: "<b>On its way", pieces: 3 }, { subject: "gap" });
	await awaitReply(page, "<b>On its way", "");

	write("open", 0, "Never ");
	write("cut", 0, "A long text");
	write("open", 1, "ended");
	session.emit(replied, { text: "A long", pieces: 1, incomplete: true }, { subject: "cut" });
	await awaitReply(page, "A long text", "");

	session.emit(delta, undefined, { subject: "withheld", capture: "metadata" });
	write("stopped", 0, "Let me see");
	session.emit(replied, { text: "Let me see", pieces: 1, aborted: true }, { subject: "stopped" });
	session.emit("run.finished");
	await awaitText(page, "Run finished");
	assert.deepEqual(await page.locator(".part > .reply .how").allTextContents(), ["", "interrupted", "", "interrupted"]);
	await awaitText(page, "Never ended");
	await awaitText(await openBoard(), "Let me see");
}
