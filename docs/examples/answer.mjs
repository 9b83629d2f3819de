// Answers a session's first question. Usage: node answer.mjs SESSION OPTION
import { connect } from "@sluice-relay/client";

const [session, option] = process.argv.slice(2);
const sluice = connect({ agent: "operator" });
for await (const { event: question } of sluice.follow({ filter: { session, type: "attention.requested" }, cursor: "start" })) {
	if (!question) continue; // a gap
	const acknowledgement = await sluice.command(session, "control.attention.respond", { answer: { option } }, { question });
	console.log(`${acknowledgement.type}: ${question.data?.prompt}`);
	break;
}
