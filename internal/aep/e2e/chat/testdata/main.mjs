// Uses the example as Alice and Bob. Three sites work side by side, so that their waits overlap.
import { chromium } from "playwright-core";
import * as controls from "./controls.mjs";
import * as faults from "./faults.mjs";
import * as messages from "./messages.mjs";
import { install, say, Site, startNetwork } from "./site.mjs";
import { options, signIn } from "./user.mjs";

install(options, "app", [
	["stand-ins.mjs", 'if (text === "refund")', 'if (text === "two refunds") return [call("refund", { euros: 5 })[0], ...call("refund", { euros: 5 })];\nif (text === "refund")'],
]);
install(options, "impatient", options.slow ? [] : [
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
	return alice;
}

const [alice] = await Promise.all([withFaultsOfTheNetwork(), withFaultsOfWorkers(), withoutFaults()]);
await faults.relayOutage(alice); // last, because the sites share the relay
say("passed");
