// Runs one scenario for board_test.go, and prints "passed" or what went wrong.
import assert from "node:assert/strict";
import * as access from "./access.mjs";
import * as calls from "./calls.mjs";
import * as cards from "./cards.mjs";
import * as chat from "./chat.mjs";
import * as conversation from "./conversation.mjs";
import * as crowd from "./crowd.mjs";
import * as demo from "./demo.mjs";
import * as fleet from "./fleet.mjs";
import * as forms from "./forms.mjs";
import * as holes from "./holes.mjs";
import * as inbox from "./inbox.mjs";
import * as kept from "./kept.mjs";
import * as lastwords from "./lastwords.mjs";
import * as mine from "./mine.mjs";
import * as notify from "./notify.mjs";
import * as paging from "./paging.mjs";
import * as pieces from "./pieces.mjs";
import * as records from "./records.mjs";
import * as reported from "./reported.mjs";
import * as runs from "./runs.mjs";
import { problems, scenario, tell } from "./setup.mjs";
import * as signout from "./signout.mjs";
import * as slow from "./slow.mjs";
import { closeTabs, describeTabs } from "./tab.mjs";
import * as trust from "./trust.mjs";
import * as upgrade from "./upgrade.mjs";
import * as usage from "./usage.mjs";
import * as work from "./work.mjs";
import * as writing from "./writing.mjs";

/** @type {Record<string, () => Promise<void>>} */
const scenarios = { ...access, ...calls, ...cards, ...chat, ...conversation, ...crowd, ...demo, ...fleet, ...forms, ...holes, ...inbox, ...kept, ...lastwords, ...mine, ...notify, ...paging, ...pieces, ...records, ...reported, ...runs, ...signout, ...slow, ...trust, ...upgrade, ...usage, ...work, ...writing };
// Each wait has its own limit, so a busy machine may take its time.
setInterval(tell, 10_000, "busy");
try {
	await scenarios[scenario]();
	assert.deepEqual(problems, []);
	await closeTabs();
	tell("passed");
} catch (error) {
	// The cause comes last, because CI's summary keeps only the end of a long message.
	const report = [...(await describeTabs()), ...problems, /** @type {Error} */ (error).stack];
	await closeTabs();
	tell(report.join("\n"));
}
