// Package webui embeds and serves the operator's page. Its files hold no data
// and need no token: the page reads everything from the admin API.
//
// The scripts are plain modules with JSDoc types, so the browser runs the files
// as committed and a build needs only Go. "make check-js" checks the types.
//
// The page draws its own SVG plots. arl/statsviz 0.8.2 feeds its page over a
// WebSocket, on which a browser cannot send a token header; it plots only
// values sampled since the page opened, ten minutes at most; and it needs inline
// styles. go-echarts 2.6.7 writes inline scripts and loads ECharts from a CDN.
//
// Client text reaches the document only as text nodes. The content security
// policy enforces this with Trusted Types, and allows nothing inline or foreign.
//
// Thread rule: any goroutine may call any function.
package webui
