// Deploys, dead workers, and outages of the network, the site and the relay.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { say } from "./site.mjs";
import { button, Chat, eventually, exits, options, shown } from "./user.mjs";

/** @import { User } from "./user.mjs" */

const interrupted = "The reply was interrupted.";

/** Reports whether a server takes new connections. `fetch` would use an old one, which outlasts the listener. @param {string} url */
function isUp(url) {
	const socket = net.connect(Number(new URL(url).port), "127.0.0.1");
	return once(socket, "connect").then(() => true, () => false).finally(() => socket.destroy());
}

/** @param {User} alice @param {{silence: () => () => void}} network */
export async function silentNetwork(alice, network) {
	say("a reply survives a reload");
	const chat = new Chat(alice, "network");
	const tab = await chat.open();
	const parts = ["Grüße 👩‍👩‍👧 <b>one</b> two two", "after the reload 你好", "through the silence"];
	await chat.send(tab, parts.join(" … "));
	await chat.streams(parts[0]);
	alice.site.proceed();
	await tab.reload();
	await chat.streams(parts.slice(0, 2).join(" … "));

	say("it survives a silent network");
	const closeSilent = network.silence();
	alice.site.proceed();
	await chat.ends("finished", parts.join(" … "));
	closeSilent();
	await chat.close();
}

/** @param {User} alice */
export async function siteOutage(alice) {
	say("a tab that missed a turn while the site was down catches up");
	const { site } = alice;
	const chat = new Chat(alice, "site");
	let loads = 0;
	const tab = await chat.open((page) => page.on("requestfinished", (request) => request.url() === chat.api && loads++));
	// A prompt that overtakes the watch's second load is shown only with the site's help (R4631).
	await eventually(() => loads >= 2, true);
	await chat.send(tab, "Before … during");
	await chat.streams("Before");
	site.isDown = true;
	site.proceed();
	await chat.ends("finished", "Before … during");
	assert.equal(await chat.post("Unseen", site.nextWorker), 200);
	await eventually(() => site.failures >= 2, true);
	site.isDown = false;
	chat.lines.push("user: Unseen");
	await chat.ends("finished", "Unseen");
	await chat.close();
}

/** @param {User} alice */
export async function deploy(alice) {
	say("a deploy lets a reply finish");
	const chat = new Chat(alice, "deploy");
	const tab = await chat.open();
	await chat.send(tab, "Old … worker");
	await chat.streams("Old");
	const old = alice.site.remove("SIGTERM");
	await eventually(() => isUp(old.url), false);
	old.child.send("proceed");
	await chat.ends("finished", "Old … worker");
	await exits(old.child, 0);
	await chat.isSaved();

	say("the next prompt goes to the new worker");
	await chat.send(tab, "New worker");
	await chat.ends("finished", "New worker");
	await chat.close();
}

/** @param {User} alice */
export async function deployDuringALongReply(alice) {
	say("a deploy saves and ends a reply that takes too long");
	const chat = new Chat(alice, "long");
	const [tab] = await Promise.all([chat.open(), alice.site.addWorker()]);
	await chat.send(tab, "Too … long");
	await chat.streams("Too");
	const old = alice.site.remove("SIGTERM");
	await chat.ends("failed", "Too", interrupted);
	await exits(old.child, 0);
	await chat.isSaved();
	await chat.close();
}

/** @param {User} alice */
export async function deadWorker(alice) {
	const { site } = alice;
	const chat = new Chat(alice, "dead");
	const first = await chat.open();
	const second = await chat.open();

	say("every tab learns that a worker has vanished, and withdraws its question");
	await chat.send(first, "credit");
	await chat.streams("[credit: working]", "Refund 5 euros?");
	const frozen = site.freeze();
	const since = performance.now();
	const replacing = site.addWorker();
	await chat.shows("assistant: [credit: failed]", interrupted, "Send");
	say(`that took ${Math.round(performance.now() - since)} ms`);
	assert.equal((await chat.listed()).connected, true);
	await replacing;
	chat.lines.push("assistant: [credit: failed]");
	await chat.send(second, "Once more");
	await chat.ends("finished", "Once more");

	say("the worker comes back, and overwrites no later turn");
	frozen.thaw();
	frozen.child.kill("SIGTERM");
	await exits(frozen.child, 0);
	await chat.isSaved();
	assert.deepEqual(site.payments, []);

	say("a refund stays in the transcript when its worker is killed");
	await chat.send(first, "credit");
	await chat.streams("[credit: working]", "Refund 5 euros?");
	site.pauseAt(" 5");
	await button(first, "Allow").click();
	await chat.streams("[credit: done] Refunded");
	site.remove("SIGKILL");
	for (const tab of chat.tabs) await eventually(async () => (await shown(tab)).slice(-2), [interrupted, "Send"]);
	chat.lines.push("assistant: [credit: done]");

	say("the next prompt ends the killed worker's run");
	await chat.send(second, "And again");
	await chat.ends("finished", "And again");
	assert.equal((await chat.listed()).run, undefined);
	await chat.isSaved();
	await chat.close();
}

/** @param {User} alice */
export async function relayOutage(alice) {
	say("a reply survives a restart of the relay, and the transcript shows meanwhile");
	const chat = new Chat(alice, "relay");
	const first = await chat.open();
	await chat.send(first, "Before … while the relay is down … and the end.");
	await chat.streams("Before");
	say("kill");
	await eventually(() => isUp(options.relay), false);
	alice.site.proceed();
	const second = await chat.open();
	await eventually(async () => (await shown(second))[0], chat.lines[0]);
	say("start");
	await chat.streams("Before … while the relay is down");
	alice.site.proceed();
	await chat.ends("finished", "Before … while the relay is down … and the end.");
	await chat.isSaved();
}
