// Follows a compressed stream or WebSocket (compress_test.go). Prints each
// message's text as a JSON string, and "end" after a clean end.
import assert from "node:assert";
import WebSocket from "ws";

/** @type {{url: string, offer?: import("ws").PerMessageDeflateOptions}} */
const { url, offer } = JSON.parse(process.argv[2] ?? "");

/** @param {string} text */
const print = (text) => console.log(JSON.stringify(text));

if (url.startsWith("ws")) {
	const socket = new WebSocket(url, { perMessageDeflate: { threshold: 0, ...offer } });
	socket.on("open", () => {
		assert.match(socket.extensions, /permessage-deflate/);
		socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "consumer" }));
		socket.send(JSON.stringify({ type: "subscribe", id: "s", from: "all" }));
	});
	socket.on("message", (data) => print(String(data)));
	socket.on("close", (code) => print(code === 1001 ? "end" : `closed with ${code}`));
} else {
	const response = await fetch(url);
	assert.equal(response.headers.get("Content-Encoding"), "gzip");
	assert.ok(response.body);
	const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
	let rest = "";
	for (let read = await reader.read(); !read.done; read = await reader.read()) {
		const lines = (rest + read.value).split("\n");
		rest = lines.pop() ?? "";
		for (const line of lines) if (line.startsWith("data: ")) print(line.slice(6));
	}
	print("end");
}
