// Package js holds the JavaScript client, for Go programs that serve it to web
// pages. The relay serves it as /client.mjs.
//
// The client is client.mjs: one ES module without dependencies, for Node 26,
// Bun, Deno, workerd and browsers. client.d.mts declares and documents its API.
// "make dist" packs both for npm.
//
// Do not edit client.mjs: "make client-js" generates it from the modules in src,
// of which index.mjs is the first to read. It is committed, so that a build needs
// only Go. "make check-js" fails if it is stale, and checks the modules against
// client.d.mts.
//
// The npm package has three more entry points, which the relay does not serve.
// ai-sdk.mjs for a page and ai-sdk-server.mjs for its server make a chat with
// Vercel's AI SDK, as docs/protocols/chat.md specifies. ag-ui.mjs serves the
// threads of an AG-UI agent, as docs/protocols/ag-ui.md specifies. Both chats
// run on the core in the folder chat, of which format.mjs is the first to read.
// The folders ai-sdk and ag-ui hold what is special to each. They import
// client.mjs and never src, so that a program has one SluiceError.
package js
