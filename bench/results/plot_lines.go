package results

import (
	"cmp"
	"fmt"
	"html"
	"iter"
	"maps"
	"math"
	"slices"
)

// The layout of lines, in pixels.
const (
	panelWidth, panelHeight = plotWidth / 2, 310
	panelLeft, panelRight   = 62, 22
	panelTop, panelBottom   = 34, 48
	legendColumns           = 3
	legendColumn, legendRow = 270, 22
)

type point struct{ x, y float64 }

// chart is a panel with its points, by server and rising x.
type chart struct {
	Panel
	lines map[string][]point
}

// axis is logarithmic. Its ends are exponents of ten.
type axis struct{ low, high float64 }

func (a *axis) include(v float64) {
	a.low, a.high = min(a.low, math.Log10(v)), max(a.high, math.Log10(v))
}

// share returns where v lies, from 0 to 1.
func (a axis) share(v float64) float64 { return (math.Log10(v) - a.low) / (a.high - a.low) }

// ticks yields the round values of the axis: 1, 2 and 5 times each power of ten, or on a long
// axis only the powers.
func (a axis) ticks() iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for e := math.Floor(a.low); e <= a.high; e++ {
			for _, digit := range []float64{1, 2, 5} {
				v := digit * math.Pow(10, e)
				shown := a.share(v) >= 0 && a.share(v) <= 1 && (digit == 1 || a.high-a.low < 2.6)
				if shown && !yield(v) {
					return
				}
			}
		}
	}
}

// charts returns the panels that have a point, and the axes that they all share.
func (p Plot) charts(b *Benchmark) (charts []chart, x, y axis) {
	x = axis{math.Inf(1), math.Inf(-1)}
	y = x
	for _, panel := range p.Panels {
		lines := map[string][]point{}
		for _, k := range b.keys(panel.Loads) {
			at := point{b.Series(k, p.X).Median(), b.Series(k, panel.Measure).Median()}
			if at.x > 0 && at.y > 0 {
				lines[k.Server] = append(lines[k.Server], at)
				x.include(at.x)
				y.include(at.y)
			}
		}
		if len(lines) == 0 {
			continue
		}
		for _, line := range lines {
			slices.SortFunc(line, func(a, b point) int { return cmp.Compare(a.x, b.x) })
		}
		if panel.Limit > 0 {
			y.include(panel.Limit)
		}
		charts = append(charts, chart{panel, lines})
	}
	return charts, axis{x.low - 0.1, x.high + 0.1}, axis{y.low - 0.15, y.high + 0.15}
}

// drawLines draws a legend and the panels. It returns their height.
func (p Plot) drawLines(c *canvas, b *Benchmark) float64 {
	charts, x, y := p.charts(b)
	if len(charts) == 0 {
		return 0
	}
	var servers []string
	for _, ch := range charts {
		servers = slices.AppendSeq(servers, maps.Keys(ch.lines))
	}
	slices.SortFunc(servers, func(m, n string) int { return cmp.Or(b.serverIndex(m)-b.serverIndex(n), cmp.Compare(m, n)) })
	servers = slices.Compact(servers)
	for i, name := range servers {
		left, top := float64(panelLeft+i%legendColumns*legendColumn), float64((1+i/legendColumns)*legendRow)
		c.line(b.server(name).Color, []point{{left, top}, {left + 36, top}})
		c.text("name", left+46, top+4, b.server(name).Title)
	}
	legendHeight := 8 + (len(servers)+legendColumns-1)/legendColumns*legendRow
	for i, ch := range charts {
		c.addf(`<g transform="translate(%d %d)">`, i%2*panelWidth, legendHeight+i/2*panelHeight)
		place := ch.drawAxes(c, p.X, x, y)
		for _, name := range slices.Backward(servers) { // the first is on top
			var pixels []point
			for _, at := range ch.lines[name] {
				pixels = append(pixels, place(at))
			}
			c.line(b.server(name).Color, pixels)
		}
		c.addf("</g>")
	}
	return float64(legendHeight + (len(charts)+1)/2*panelHeight - margin)
}

// drawAxes draws a panel's grid, and returns the function that turns a point into pixels.
func (ch chart) drawAxes(c *canvas, across Measure, x, y axis) func(point) point {
	const right, bottom = panelWidth - panelRight, panelHeight - panelBottom
	left := func(v float64) float64 { return panelLeft + x.share(v)*(right-panelLeft) }
	top := func(v float64) float64 { return bottom - y.share(v)*(bottom-panelTop) }
	c.text("title", panelLeft, panelTop-12, ch.Title)
	for v := range y.ticks() {
		c.addf(`<path class="grid" d="M%d %.1fH%d"/>`, panelLeft, top(v), right)
		c.text("end", panelLeft-8, top(v)+4, ch.Measure.Unit.Text(v))
	}
	for v := range x.ticks() {
		c.addf(`<path class="grid" d="M%.1f %dV%d"/>`, left(v), panelTop, bottom)
		c.text("middle", left(v), bottom+18, across.Unit.Text(v))
	}
	c.text("middle", (panelLeft+right)/2, bottom+37, across.Name)
	if ch.Limit > 0 {
		c.addf(`<path class="limit" d="M%d %.1fH%d"/>`, panelLeft, top(ch.Limit), right)
		c.text("end", right-2, top(ch.Limit)+15, "limit")
	}
	return func(at point) point { return point{left(at.x), top(at.y)} }
}

func (c *canvas) line(color string, points []point) {
	if len(points) == 0 {
		return
	}
	color = html.EscapeString(color)
	var corners []byte
	for _, at := range points {
		corners = fmt.Appendf(corners, "%.1f,%.1f ", at.x, at.y)
		c.addf(`<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"/>`, at.x, at.y, color)
	}
	c.addf(`<polyline fill="none" stroke="%s" stroke-width="2" points="%s"/>`, color, corners)
}
