package report

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"slices"
	"time"
)

// The layout of a RatePlot, in pixels.
const (
	panelWidth, panelHeight = plotWidth / 2, 310
	panelLeft, panelRight   = 62, 22
	panelTop, panelBottom   = 34, 48
	legendColumns           = 3
	legendColumn, legendRow = 260, 22
)

// ratePlotStyle follows the reader's colour scheme. The plot has its own ground,
// so it stays readable on a page with the other scheme.
const ratePlotStyle = `svg{--ground:#fff;--ink:#1f2328;--grid:#d8dee4}` +
	`@media(prefers-color-scheme:dark){svg{--ground:#0d1117;--ink:#e6edf3;--grid:#30363d}}` +
	`.ground{fill:var(--ground,#fff)}text{fill:var(--ink,#000);font:13px sans-serif}.title{font-weight:bold}` +
	`.grid{stroke:var(--grid,#ddd)}.limit{stroke:var(--ink,#000);stroke-dasharray:2 3}` +
	`.range{stroke:var(--ink,#000)}.note{font-size:12px;opacity:.7}`

// RatePlot shows latency against rate on logarithmic axes, two panels to a row.
// It is drawn here because the chart library has no dark scheme that follows
// the reader.
type RatePlot struct{ Panels []RatePanel }

// RatePanel is one chart. All panels have the same axes.
type RatePanel struct {
	Title string
	Limit time.Duration // drawn as a dotted line
	Lines []RateLine
}

// RateLine is one server's curve, by rising rate.
type RateLine struct {
	Name, Color string
	Dashed      bool
	Points      []RatePoint
}

// RatePoint is one measurement. Both values are positive.
type RatePoint struct {
	Rate    float64 // events per second
	Latency time.Duration
}

// decades is the range of a logarithmic axis, as exponents of ten.
type decades struct{ low, high float64 }

func (d *decades) include(v float64) {
	d.low, d.high = min(d.low, math.Log10(v)), max(d.high, math.Log10(v))
}

// share returns where v lies, from 0 to 1.
func (d decades) share(v float64) float64 { return (math.Log10(v) - d.low) / (d.high - d.low) }

// SVG draws a plot that has at least one point.
func (p RatePlot) SVG() []byte {
	x := decades{math.Inf(1), math.Inf(-1)}
	y := x
	var legend []RateLine
	for _, panel := range p.Panels {
		y.include(float64(panel.Limit))
		for _, l := range panel.Lines {
			if !slices.ContainsFunc(legend, func(o RateLine) bool { return o.Name == l.Name }) {
				legend = append(legend, l)
			}
			for _, at := range l.Points {
				x.include(at.Rate)
				y.include(float64(at.Latency))
			}
		}
	}
	x, y = decades{x.low - 0.1, x.high + 0.1}, decades{math.Floor(y.low), y.high + 0.2}

	var b bytes.Buffer
	legendHeight := 18 + (len(legend)+legendColumns-1)/legendColumns*legendRow
	height := legendHeight + (len(p.Panels)+1)/2*panelHeight
	beginSVG(&b, "Latency against the rate of events", height)
	for i, l := range legend {
		left, top := float64(panelLeft+i%legendColumns*legendColumn), float64((1+i/legendColumns)*legendRow)
		l.draw(&b, [][2]float64{{left, top}, {left + 36, top}})
		writeLabel(&b, left+46, top+4, "start", l.Name)
	}
	for i, panel := range p.Panels {
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n", i%2*panelWidth, legendHeight+i/2*panelHeight)
		panel.draw(&b, x, y)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

func (p RatePanel) draw(b *bytes.Buffer, x, y decades) {
	const right, bottom = panelWidth - panelRight, panelHeight - panelBottom
	across := func(rate float64) float64 { return panelLeft + x.share(rate)*(right-panelLeft) }
	up := func(nanos float64) float64 { return bottom - y.share(nanos)*(bottom-panelTop) }
	rule := func(class string, nanos float64) {
		fmt.Fprintf(b, `<path class="%s" d="M%d %.1fH%d"/>`+"\n", class, panelLeft, up(nanos), right)
	}
	fmt.Fprintf(b, `<text class="title" x="%d" y="%d">%s</text>`+"\n", panelLeft, panelTop-12, html.EscapeString(p.Title))
	for e := y.low; e <= y.high; e++ {
		rule("grid", math.Pow(10, e))
		writeLabel(b, panelLeft-8, up(math.Pow(10, e))+4, "end", textNanos(math.Pow(10, e)))
	}
	for e := math.Floor(x.low); e <= x.high; e++ {
		for _, digit := range []float64{1, 2, 5} {
			rate := digit * math.Pow(10, e)
			if at := x.share(rate); at >= 0 && at <= 1 {
				fmt.Fprintf(b, `<path class="grid" d="M%.1f %dV%d"/>`+"\n", across(rate), panelTop, bottom)
				writeLabel(b, across(rate), bottom+18, "middle", textCount(rate))
			}
		}
	}
	writeLabel(b, (panelLeft+right)/2, bottom+37, "middle", "events a second")
	rule("limit", float64(p.Limit))
	writeLabel(b, right-2, up(float64(p.Limit))+15, "end", "limit")
	for _, l := range slices.Backward(p.Lines) { // the first is on top
		var points [][2]float64
		for _, at := range l.Points {
			points = append(points, [2]float64{across(at.Rate), up(float64(at.Latency))})
		}
		l.draw(b, points)
	}
}

func (l RateLine) draw(b *bytes.Buffer, points [][2]float64) {
	dashes := "none"
	if l.Dashed {
		dashes = "5 4"
	}
	fmt.Fprintf(b, `<polyline fill="none" stroke="%s" stroke-width="2" stroke-dasharray="%s" points="`, l.Color, dashes)
	for _, at := range points {
		fmt.Fprintf(b, "%.1f,%.1f ", at[0], at[1])
	}
	b.WriteString(`"/>`)
	for _, at := range points {
		fmt.Fprintf(b, `<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"/>`, at[0], at[1], l.Color)
	}
	b.WriteByte('\n')
}

// beginSVG opens a plot that follows the reader's colour scheme.
func beginSVG(b *bytes.Buffer, title string, height int) {
	fmt.Fprintf(b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">`+
		"\n<title>%[3]s</title>\n<style>%[4]s</style>\n"+`<rect class="ground" width="100%%" height="100%%"/>`+"\n",
		plotWidth, height, html.EscapeString(title), ratePlotStyle)
}

func writeLabel(b *bytes.Buffer, x, y float64, anchor, text string) {
	fmt.Fprintf(b, `<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
}
