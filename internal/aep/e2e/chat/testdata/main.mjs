// Uses the example as Alice and Bob. Three sites work side by side, so that their waits overlap.
import { chromium } from "playwright-core";
import * as approvals from "./approvals.mjs";
import * as controls from "./controls.mjs";
import * as faults from "./faults.mjs";
import * as messages from "./messages.mjs";
import { install, say, Site, startNetwork } from "./site.mjs";
import { options, signIn } from "./user.mjs";

/** Adds a tool that uses `ask`, and steps with two calls. @type {import("./site.mjs").Edit[]} */
const credit = [
	["agent.mjs", "signal, keyOf,", "signal, ask, keyOf,"],
	["agent.mjs", "tools: {", `tools: { credit: tool({
		inputSchema: z.object({}),
		async execute(_, { toolCallId }) {
			const answer = await ask("Refund 5 euros?", { from: [user], addressed: true, toolCallId });
			return answer.allowed ? pay(user, 5, { idempotencyKey: "credit" }) : "The refund was denied.";
		},
	}),`],
	["stand-ins.mjs", 'if (text === "refund")', `if (text === "credit") return call("credit", {});
	if (text === "two credits") return [call("credit", {})[0], ...call("credit", {})];
	if (text === "both refunds") return [call("refund", { euros: 5 })[0], ...call("largeRefund", { euros: 500 })];
	if (text === "refund")`],
];
install(options, "app", credit);
install(options, "impatient", options.slow ? credit : [
	...credit,
	["chat.jsx", "new SluiceTransport({", "new SluiceTransport({ interruptAfter: 6000,"],
	["server.mjs", "new Chats({", "new Chats({ interruptAfter: 6000,"],
	["server.mjs", "chats.close()", "chats.close({ wait: 100 })"],
]);
const browser = await chromium.connectOverCDP(options.devtools);
const network = await startNetwork(options.relay);

/** Starts a site, and signs Alice in. @param {string} dir @param {string} relay */
const visit = async (dir, relay) => signIn(browser, await new Site(dir, relay).start(), "alice");

async function withoutFaults() {
	const alice = await visit("app", options.relay);
	await controls.stop(alice);
	await controls.approve(alice, await signIn(browser, alice.site, "bob"));
	await controls.doubleClick(alice);
	await messages.change(alice);
	await messages.outgrowAPost(alice);
	await messages.switchChats(alice);
	await messages.remove(alice);
	await messages.recover(alice);
}

async function withFaultsOfWorkers() {
	const alice = await visit("impatient", options.relay);
	await faults.deadWorker(alice);
	await faults.deployDuringALongReply(alice);
}

async function withFaultsOfTheNetwork() {
	const alice = await visit("app", network.url);
	await faults.silentNetwork(alice, network);
	await faults.siteOutage(alice);
	await faults.deploy(alice);
	await approvals.byTheUser(alice);
	await approvals.byStaff(alice);
	return alice;
}

const [alice] = await Promise.all([withFaultsOfTheNetwork(), withFaultsOfWorkers(), withoutFaults()]);
await faults.relayOutage(alice); // last, because the sites share the relay
say("passed");
