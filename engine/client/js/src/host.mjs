// What the JavaScript host can do.

// A static import of Node's modules would not load in a browser.
export const runtime = globalThis.process?.getBuiltinModule === undefined ? undefined : globalThis.process;
