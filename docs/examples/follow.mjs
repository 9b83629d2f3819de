// Follows one session from its start. Usage: node follow.mjs SESSION
import { connect } from "@sluice-relay/client";

for await (const { event, gap } of connect().follow({ filter: { session: process.argv[2] }, cursor: "start" })) {
	if (event) console.log(event.seq, event.type);
	else console.error(`possible gap: ${gap}`);
}
