// Reads what a Sluice device wrote, answers with an edit, a delete and the file
// reversed, and prints the new file's ID. Standard input is the BIP39 word list.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Device } from "../../../../docs/examples/sync-device.mjs";
import { phraseEntropy, phraseKeys } from "../../../../docs/examples/sync-format.mjs";

const [relay, phrase, rowId, blobId] = process.argv.slice(2);
const device = new Device(phraseKeys(phraseEntropy(phrase, readFileSync(0, "utf8").split("\n"))), relay);
await device.sync();
assert.equal(device.rows.get("notes/deleted-by-go")?.op, "delete");

device.write("notes", rowId, { saw: device.get("notes", rowId) });
device.write("notes", "deleted-by-node");
console.log(await device.attach((await device.fetch(blobId)).reverse(), "application/octet-stream"));
await device.sync();
assert.equal(device.outbox.size, 0);
