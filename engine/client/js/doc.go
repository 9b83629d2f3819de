// Package js holds the JavaScript client, for Go programs that serve it to web
// pages. The relay serves it as /client.mjs.
//
// The client is client.mjs: one ES module without dependencies, for Node 22,
// Bun and browsers. client.d.mts declares and documents its API, and
// "make check-js" checks the module against that. "make dist" packs both for
// npm.
//
// The npm package has two more entry points, which the relay does not serve:
// ai-sdk.mjs for a page and ai-sdk-server.mjs for its server. They make a chat
// with Vercel's AI SDK, as docs/protocols/chat.md specifies. Their parts are in
// the folder ai-sdk.
package js
