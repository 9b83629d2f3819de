// Asks for permission, and prints the answer. Usage: node agent.mjs SESSION
import { connect } from "@sluice-relay/client";

const sluice = connect({ agent: "deployer" });
const session = sluice.session(process.argv[2]);
session.emit("session.started");
const asking = session.ask("Deploy?").catch((error) => console.log(error.message)); // stopped, or timed out
await sluice.flush();
console.log("ready for commands");
const answer = await asking;
if (answer) console.log(answer.allowed ? "allowed" : "denied", "by", answer.by);
session.emit("session.ended");
await sluice.close();
