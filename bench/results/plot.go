package results

import (
	"bytes"
	"fmt"
	"html"
	"slices"
)

// plotWidth is in pixels.
const plotWidth = 900

// plotStyle follows the reader's colour scheme, which is why no chart library draws the plots.
// A plot has its own ground, so it stays readable on a page with the other scheme.
const plotStyle = `svg{--ground:#fff;--ink:#1f2328;--grid:#d8dee4}` +
	`@media(prefers-color-scheme:dark){svg{--ground:#0d1117;--ink:#e6edf3;--grid:#30363d}}` +
	`.ground{fill:var(--ground,#fff)}text{fill:var(--ink,#000);font:13px sans-serif}.title{font-weight:bold}` +
	`.grid{stroke:var(--grid,#ddd)}.limit{stroke:var(--ink,#000);stroke-dasharray:2 3}` +
	`.range{stroke:var(--ink,#000)}.note{font-size:12px;opacity:.7}` +
	`.middle{text-anchor:middle}.end{text-anchor:end}`

// The layout of bars, in pixels.
const (
	margin            = 20
	barLeft, barSpan  = 240, 490 // where the bars begin, and the longest one
	barRow, barHeight = 40, 24
	heading           = 44
)

// canvas collects the elements of a plot.
type canvas struct{ bytes.Buffer }

func (c *canvas) addf(format string, args ...any) { fmt.Fprintf(c, format+"\n", args...) }

func (c *canvas) text(class string, x, y float64, text string) {
	c.addf(`<text class="%s" x="%.1f" y="%.1f">%s</text>`, class, x, y, html.EscapeString(text))
}

// svg draws the plot, or returns nil if it has no figure.
func (p Plot) svg(b *Benchmark) []byte {
	var body, whole canvas
	draw := p.drawBars
	if p.X != (Measure{}) {
		draw = p.drawLines
	}
	bottom := draw(&body, b)
	if bottom == 0 {
		return nil
	}
	whole.addf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%.0f" viewBox="0 0 %[1]d %.0[2]f" role="img">`, plotWidth, bottom+heading)
	whole.addf("<title>%s</title>\n<style>%s</style>", html.EscapeString(p.Title), plotStyle)
	whole.addf(`<rect class="ground" width="100%%" height="100%%"/>`)
	whole.Write(body.Bytes())
	whole.text("note", margin, bottom+26, p.Title+". "+p.Note)
	whole.addf("</svg>")
	return whole.Bytes()
}

// drawBars draws horizontal bars from zero, each with the range of its rounds. It returns their height.
func (p Plot) drawBars(c *canvas, b *Benchmark) (top float64) {
	for _, panel := range p.Panels {
		keys := slices.DeleteFunc(b.keys(panel.Loads), func(k Key) bool { return b.Series(k, panel.Measure).Median() <= 0 })
		if len(keys) == 0 {
			continue
		}
		top += heading
		c.text("title", margin, top-12, panel.Title)
		longest := 0.0
		for _, k := range keys {
			_, high := b.Series(k, panel.Measure).Range()
			longest = max(longest, high)
		}
		for _, k := range keys {
			middle := top + barRow/2
			panel.drawBar(c, b, k, middle, barSpan/longest)
			if keys[0].Load != keys[len(keys)-1].Load {
				c.text("note", margin, middle+16, k.Load)
			}
			top += barRow
		}
	}
	return top
}

// drawBar draws one bar around the height middle. scale is the pixels of a unit.
func (p Panel) drawBar(c *canvas, b *Benchmark, k Key, middle, scale float64) {
	figure, server := b.Series(k, p.Measure), b.server(k.Server)
	c.text("name", margin, middle+2, server.Title)
	c.addf(`<rect x="%d" y="%.1f" width="%.1f" height="%d" fill="%s"/>`,
		barLeft, middle-barHeight/2, figure.Median()*scale, barHeight, html.EscapeString(server.Color))
	low, high := figure.Range()
	left, right := barLeft+max(low, 0)*scale, barLeft+high*scale
	if low < high {
		c.addf(`<path class="range" d="M%.1f %.1fH%.1fm0 -5v10M%.1[1]f %.1[2]fm0 -5v10"/>`, left, middle, right)
	}
	c.text("title", right+10, middle+2, p.Measure.Unit.Text(figure.Median()))
	if detail := b.Series(k, p.Detail); len(detail) > 0 {
		c.text("note", right+10, middle+16, p.Detail.Unit.Text(detail.Median())+" "+p.Detail.Name)
	}
}
