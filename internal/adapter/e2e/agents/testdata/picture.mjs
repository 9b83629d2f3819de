// Makes the README's pictures: three screenshots side by side, in light and in dark.
import { newProfile } from "./tab.mjs";

/** @import {Locator, Page} from "./tab.mjs" */

// The bars that stay at the top of a session's page, in pixels.
const barsHeight = 101;
const schemes = /** @type {const} */ (["dark", "light"]);
/** @type {Record<"dark" | "light", Buffer[]>} */
const screens = { dark: [], light: [] };

/** Adds the top of the page, or the screen that starts with an element, to the pictures. @param {Page} page @param {Locator} [top] */
export async function addScreen(page, top) {
	const devtools = await page.context().newCDPSession(page);
	await devtools.send("Emulation.setScrollbarsHidden", { hidden: true });
	await page.evaluate(() => scrollTo(0, 0));
	await top?.evaluate((element, barsHeight) => scrollTo(0, element.getBoundingClientRect().top - barsHeight), barsHeight);
	await page.locator("[aria-disabled=true]").first().waitFor({ state: "detached" });
	for (const colorScheme of schemes) {
		await page.emulateMedia({ colorScheme });
		screens[colorScheme].push(await page.screenshot({ animations: "disabled" }));
	}
}

/** @param {string} directory */
export async function writePictures(directory) {
	const page = await (await newProfile({ deviceScaleFactor: 1.5 })).newPage();
	await page.setViewportSize({ width: 1400, height: 900 });
	for (const scheme of schemes) {
		const images = screens[scheme].map((screen) => `<img src="data:image/png;base64,${screen.toString("base64")}">`);
		await page.setContent(`<style>
			main { display: flex; gap: 24px; width: max-content }
			img { width: 390px; border: 1px solid #8886; border-radius: 20px }
		</style><main>${images.join("")}</main>`);
		await page.locator("main").screenshot({ path: `${directory}/board-${scheme}.webp`, quality: 85, omitBackground: true });
	}
}
