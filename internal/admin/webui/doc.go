// Package webui embeds and serves the operator's page. Its files hold no data
// and need no token: the page reads everything from the admin API.
//
// Package webkit adds the styles and modules that the page shares with the board,
// and says how the scripts are written.
//
// The page draws its own SVG plots. arl/statsviz 0.8.2 feeds its page over a
// WebSocket, on which a browser cannot send a token header; it plots only
// values sampled since the page opened, ten minutes at most; and it needs inline
// styles. go-echarts 2.6.7 writes inline scripts and loads ECharts from a CDN.
//
// Thread rule: any goroutine may call any function.
package webui
