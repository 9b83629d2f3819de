// Unpacks the client's package here, so that the cases import it by its name, and runs them. It prints each failure.
import { execFileSync } from "node:child_process";

const { root, cases, only } = JSON.parse(process.argv[2]);
setInterval(() => console.log('"busy"'), 10_000); // the Go test gives up on a silent script
execFileSync(`${root}/.ci/packaging/npm`, ["0.0.1", "."]);
execFileSync("tar", ["-xzf", "sluice-relay-client-0.0.1.tgz", "--strip-components=1"]);

/** For a case that hangs. A busy machine needs far longer for all cases together than for one wait. */
const caseTime = 180_000;

/** @param {[string, () => Promise<void>]} entry */
async function run([name, test]) {
	if (!name.includes(only)) return;
	const timeout = new Promise((_, reject) => setTimeout(reject, caseTime, new Error("timed out")));
	await Promise.race([test(), timeout]).catch((error) => console.log(JSON.stringify(`${name}: ${error.stack}`)));
}

const { together, alone = {} } = await import(`./${cases}`);
await Promise.all(Object.entries(together).map(run));
for (const entry of Object.entries(alone)) await run(entry);
process.stdout.write('"done"\n', () => process.exit());
