// Package js holds the JavaScript client, for Go programs that serve it to web
// pages. The relay serves it as /client.mjs.
//
// The client is client.mjs: one ES module without dependencies, for Node 22,
// Bun and browsers. client.d.mts declares and documents its API, and
// "make check-js" checks the module against that. "make dist" packs both for
// npm.
package js
