// Package webkit holds what the board and the operator's page share: colours,
// type and buttons (base.css), the modules that format values and update the
// document, the icon, and the content security policy.
//
// [Load] puts the shared files beside a page's own, so a module imports
// "./dom.mjs" although that file lives here. The type check finds it through
// rootDirs in .ci/js/tsconfig.json, and a test in Node through [Page.Write].
//
// The scripts are plain modules with JSDoc types, so the browser runs the files
// as committed and a build needs only Go. "make check-js" checks the types.
//
// Client text reaches a document only as text nodes. [Policy] enforces this with
// Trusted Types, and allows nothing inline or foreign.
//
// Thread rule: a Page is immutable; any goroutine may use it.
package webkit
