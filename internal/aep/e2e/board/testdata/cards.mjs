// Scenarios for what a card shows.
import { connect, permission } from "./agent.mjs";
import { awaitText, card, checkAccessible, openBoard } from "./tab.mjs";

export async function cardsShowWhatIsAsked() {
	const question = (await connect()).start("s1").ask(permission("make"));
	const page = await openBoard();
	await awaitText(card(page, question), "make");
	await checkAccessible(page);
}
