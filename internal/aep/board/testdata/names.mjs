// Prints the names among its arguments that the board takes for a person's choice.

import { meaningful } from "../assets/names.mjs";

console.log(JSON.stringify(process.argv.slice(2).filter((name) => meaningful(name))));
