// Computes the vectors of docs/protocols/sync-format.md from their inputs, and prints them
// as the page does. Standard input is the BIP39 word list.
import { readFileSync } from "node:fs";
import * as format from "../../../../docs/examples/sync-format.mjs";

const page = readFileSync(process.argv[2], "utf8");
const blocks = [...page.matchAll(/```vector\n[^`]*/g)].join("\n");
const input = Object.fromEntries([...blocks.matchAll(/^(\S+) = (.*)$/gm)].map((match) => [match[1], match[2]]));
/** @type {(name: string, value: string | Buffer) => void} */
const print = (name, value) => console.log(`${name} -> ${value.toString("hex")}`);

for (const [name, value] of Object.entries(format.nativeKeys(input.native))) print(`native.${name}`, value);
const entropy = format.phraseEntropy(input.phrase, readFileSync(0, "utf8").split("\n"));
const keys = format.phraseKeys(entropy);
for (const [name, value] of Object.entries({ entropy, ...keys })) print(`phrase.${name}`, value);

print("json.canonical", format.canonicalText(input.json));

for (const name of ["clock.later", "clock.behind", "clock.full"]) {
	const [last, wall, device] = input[name].split(" ");
	print(`${name}.next`, format.tick(last, Number(wall), device));
}

const { table, id, deviceId, createdAt, blobId, mimeType } = input;
print("streamId", format.streamId(keys, table, id));
for (const op of ["upsert", "delete"]) {
	const row = op === "upsert" ? JSON.parse(input.row) : undefined;
	const payload = format.canonical({ schemaVersion: 1, table, id, op, hlc: input[`${op}.hlc`], row });
	const envelope = format.seal(keys, payload, deviceId, createdAt, format.fromB64(input[`${op}.nonce`]));
	print(`${op}.payload`, format.open(keys, envelope));
	print(`${op}.aad`, format.envelopeAAD(envelope));
	print(`${op}.envelope`, JSON.stringify(envelope));
}

const info = { blobId, mimeType, createdAt, chunkSize: Number(input.chunkSize) };
const nonces = [input["chunk0.nonce"], input["chunk1.nonce"]].map(format.fromB64);
const { manifest, sealed } = format.sealFile(keys, Buffer.from(input.file), info, nonces);
sealed.forEach((chunk, index) => print(`chunk${index}.sealed`, format.b64(chunk)));
print("manifest", format.canonical(manifest));
