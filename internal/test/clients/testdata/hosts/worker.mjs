// Runs the scenario under "workerd test".

import { run } from "./scenario.mjs";

export default {
	/** @param {unknown} _ @param {{RELAY: string, TOKEN: string}} bindings */
	async test(_, { RELAY, TOKEN }) {
		console.log(await run(RELAY, TOKEN));
	},
};
