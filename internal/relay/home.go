package relay

import (
	_ "embed" // for the page
	"fmt"
	"html"
	"net"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
)

//go:embed home.html
var homePage string

var homeFields = []http1.Field{
	{Name: "Content-Type", Value: "text/html; charset=utf-8"},
	{Name: "Cache-Control", Value: "no-store"},
	{Name: "Vary", Value: "Accept"},
	{Name: "Content-Security-Policy", Value: "default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'none'"},
	{Name: "Referrer-Policy", Value: "no-referrer"},
}

// wantsHome reports whether a browser asks for the home page. Java's
// HttpURLConnection also accepts text/html by default, but lists image/gif
// beside it, which current browsers do not.
func wantsHome(h *http1.Head) bool {
	return isProbe(h, "/") && h.Lists("Accept", "text/html") && !h.Lists("Accept", "image/gif") && !h.IsWebSocketUpgrade()
}

// serveAbout answers with the page about the relay (R62). It needs no token, so it
// shows only what anyone can learn from /readyz and by trying the routes, and
// whether events survive a restart.
func (r *Relay) serveAbout(x *serve.Exchange) {
	class, status := "ready", "The relay is running and ready."
	if err := r.Ready(); err != nil {
		class, status = "unready", "The relay is running but not ready: "+publicReason(err)+"."
	}
	var names []string
	var about string
	for _, s := range r.surfaces {
		names = append(names, s.module.Name())
		if s.About != "" {
			about += "<br>" + html.EscapeString(s.About)
		}
	}
	if r.layers.tls != nil {
		if addr, ok := r.server.GroupAddrs(tlsGroup)[0].(*net.TCPAddr); ok {
			about += fmt.Sprintf("<br>HTTPS is served on port %d.", addr.Port)
		}
	}
	page := strings.NewReplacer(
		"{class}", class,
		"{status}", html.EscapeString(status),
		"{surfaces}", strings.Join(names, ", "),
		"{about}", about,
		"{board}", r.boardLink(),
		"{access}", r.dashboardAccess(),
	).Replace(homePage)
	x.Respond(&http1.Response{Status: 200, Fields: homeFields, Body: []byte(page), KeepAlive: true})
}

// boardLink says, in HTML, where the board is.
func (r *Relay) boardLink() string {
	if r.routes.home == nil {
		return "The board, which is built in but turned off here."
	}
	return `<a href="./">The board</a> shows your agents and lets you answer them. <code>sluice open</code> signs you in.`
}

// dashboardAccess says, in HTML, what a dashboard needs to read from this relay.
func (r *Relay) dashboardAccess() string {
	switch {
	case r.routes.rest == nil:
		return "All need the <code>aep</code> surface, which is off. To turn it on, add it to <code>SLUICE_SURFACES</code>."
	case r.host.Auth.Enabled():
		return "All need this relay's address and its token."
	}
	return "All need only this relay's address, because no token is set."
}

// BoardURL implements monitor.Relay. It returns the address of the page at "/", or
// "" if there is none or the relay is not on a TCP port. All interfaces are
// "localhost".
func (r *Relay) BoardURL() string {
	if !r.Listening() || r.routes.home == nil {
		return ""
	}
	scheme, group := "http://", plainGroup
	if _, tcp := r.server.GroupAddrs(plainGroup)[0].(*net.TCPAddr); r.layers.tls != nil && (!tcp || len(r.cfg.TLS.Domains) > 0) {
		scheme, group = "https://", tlsGroup
	}
	addr, ok := r.server.GroupAddrs(group)[0].(*net.TCPAddr)
	if !ok {
		return ""
	}
	host := addr.IP.String()
	if group == tlsGroup && len(r.cfg.TLS.Domains) > 0 {
		host = r.cfg.TLS.Domains[0]
	} else if addr.IP.IsUnspecified() {
		host = "localhost"
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(addr.Port)) + "/"
}
