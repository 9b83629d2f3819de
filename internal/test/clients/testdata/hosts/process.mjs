// Runs the scenario in Node or Deno. The arguments are the relay's address and a token.

import process from "node:process";
import { run } from "./scenario.mjs";

console.log(await run(process.argv[2], process.argv[3]));
