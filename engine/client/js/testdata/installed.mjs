// Checks the package as npm has installed it in the directory of the first argument, with no other package beside it.
import assert from "node:assert/strict";
import fs from "node:fs";
import { createRequire } from "node:module";

const project = process.argv[2];
const source = `${import.meta.dirname}/..`;
const installed = `${project}/node_modules/@sluice-relay/client`;
const { name, version, files, exports } = JSON.parse(fs.readFileSync(`${installed}/package.json`, "utf8"));
assert.equal(version, "1.2.3");

const modules = fs.readdirSync(source).filter((file) => /\.m[jt]s$/.test(file));
for (const file of modules) assert.deepEqual(fs.readFileSync(`${installed}/${file}`), fs.readFileSync(`${source}/${file}`), file);
for (const file of [...files, "LICENSE", "NOTICE"]) assert.ok(file.includes("*") || fs.existsSync(`${installed}/${file}`), file);

const { resolve } = createRequire(`${project}/`);
for (const [path, { types }] of Object.entries("." in exports ? exports : { ".": exports })) {
	assert.ok(fs.existsSync(`${installed}/${types}`), `${path} has no types`);
	const entry = await import(resolve(name + path.slice(1)));
	assert.notDeepEqual(Object.keys(entry), [], `${path} exports nothing`);
}
console.log("passed");
