// Describes the approvals that the user gives in her page as AEP's own questions, which the board shows (R5116).
import { declinedText, keyAt } from "./approvals.mjs";
import { toolNameOf } from "./draft.mjs";

/** @import { Event } from "../client.mjs" */
/** @import { Outlet } from "../chat/format.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Waiting } from "./approvals.mjs" */

/** After this, the board takes a question for stale. The user can still answer it. */
const shownTime = 24 * 3_600_000;

/** A question has no run, because the run's end would close it. @param {Outlet} outlet @param {Waiting[]} calls @param {string} person */
export async function showQuestions({ encoder }, calls, person) {
	for (const { key, part } of calls) {
		const cause = await encoder.calls.causeOf(part.toolCallId, AbortSignal.abort()).catch(() => undefined); // a stream may have left out the call's input
		const data = { kind: "permission", prompt: `Allow ${toolNameOf(part)}?`, for: [person], respond_via: ["oob"], expires_at: new Date(Date.now() + shownTime).toISOString() };
		await encoder.emit("attention.requested", data, { run: undefined, cause, severity: "notice", chatapproval: key });
	}
}

/** Ends the open questions whose calls no longer wait. @param {Outlet} outlet @param {Event[]} questions @param {Json[]} messages @param {string} person */
export async function endQuestions({ encoder }, questions, messages, person) {
	for (const { id, chatapproval: key } of questions) {
		if (typeof key !== "string") continue;
		const message = messages.findLast((each) => key.startsWith(`${each.id}:`));
		const approval = message?.parts.find((/** @type {Json} */ part, /** @type {number} */ index) => part.approval && keyAt(message, index) === key)?.approval;
		if (approval && approval.approved === undefined) continue;
		const about = { run: undefined, subject: id, cause: id };
		const refusal = approval?.reason === declinedText ? "decline" : "deny";
		if (approval) await encoder.emit("attention.answered", { answer: { option: approval.approved ? "allow" : refusal }, by: person, via: "oob" }, about);
		await encoder.emit("attention.resolved", { resolution: approval ? "answered" : "dismissed" }, about);
	}
}
