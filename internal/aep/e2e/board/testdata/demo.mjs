// The scenario for what a newcomer sees of "sluice demo".
import { tell } from "./setup.mjs";
import { awaitText, button, checkAccessible, openBoard } from "./tab.mjs";

export async function demoTellsAStory() {
	tell("demo");
	const page = await openBoard();
	/** @param {string} command */
	const asking = (command) => page.locator("[data-question]:visible").filter({ hasText: command });

	const install = asking("go get golang.org/x/text");
	for (const text of ["Accept CSV files with a BOM", "demo-shop", "demo-alice", "demo-coder-1"]) await awaitText(install, text);
	await button(install, "Allow").click();

	const push = asking("git push origin fix/csv-bom");
	await awaitText(push, "Accept CSV files with a BOM");
	await button(push, "Deny").click();
	await awaitText(page, "All tests pass. The fix is not pushed.");

	await page.evaluate(() => void (location.hash = "session=coder-1.0001.1"));
	await awaitText(page, "The importer now skips the byte order mark.");
	await checkAccessible(page);
}
