package report

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// The layout of a RangePlot, in pixels.
const (
	rangeMargin          = 20
	rangeLeft, rangeSpan = 200, 530 // where the bars begin, and the longest one
	rangeRow, rangeBar   = 40, 24
	rangeHeading         = 44
)

// RangePlot has horizontal bars from zero, each with the range of its measurements.
// Like a RatePlot, it follows the reader's colour scheme.
type RangePlot struct {
	Title, Note string
	Panels      []RangePanel
}

// RangePanel is bars that share a scale.
type RangePanel struct {
	Title string
	Bars  []RangeBar
}

// RangeBar is one server's figure: 0 <= Low <= Value <= High.
type RangeBar struct {
	Name, Note       string // before the bar
	Label, Detail    string // after it
	Color            string
	Hollow           bool
	Low, Value, High float64
}

// SVG draws the plot.
func (p RangePlot) SVG() []byte {
	var body bytes.Buffer
	top := 0.0
	for _, panel := range p.Panels {
		top += rangeHeading
		writeText(&body, "title", rangeMargin, top-12, panel.Title)
		longest := 1.0
		for _, bar := range panel.Bars {
			longest = max(longest, bar.High)
		}
		for _, bar := range panel.Bars {
			bar.draw(&body, top+rangeRow/2, rangeSpan/longest)
			top += rangeRow
		}
	}
	writeText(&body, "note", rangeMargin, top+26, p.Title+". "+p.Note)

	var b bytes.Buffer
	beginSVG(&b, p.Title, int(top)+rangeHeading)
	b.Write(body.Bytes())
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// draw draws the bar around the height middle. scale is the pixels of a unit.
func (r RangeBar) draw(b *bytes.Buffer, middle, scale float64) {
	opacity := 1.0
	if r.Hollow {
		opacity = 0.15
	}
	fmt.Fprintf(b, `<rect x="%d" y="%.1f" width="%.1f" height="%d" fill="%s" fill-opacity="%g" stroke="%[5]s"/>`+"\n",
		rangeLeft, middle-rangeBar/2, r.Value*scale, rangeBar, r.Color, opacity)
	low, high := rangeLeft+r.Low*scale, rangeLeft+r.High*scale
	if r.Low < r.High {
		fmt.Fprintf(b, `<path class="range" d="M%.1f %.1fH%.1fm0 -5v10M%.1[1]f %.1[2]fm0 -5v10"/>`+"\n", low, middle, high)
	}
	writeText(b, "name", rangeMargin, middle-2, r.Name)
	writeText(b, "note", rangeMargin, middle+13, r.Note)
	writeText(b, "title", high+10, middle-2, r.Label)
	writeText(b, "note", high+10, middle+13, r.Detail)
}

func writeText(b *bytes.Buffer, class string, x, y float64, text string) {
	fmt.Fprintf(b, `<text class="%s" x="%.1f" y="%.1f">%s</text>`+"\n", class, x, y, html.EscapeString(text))
}

// Rounded formats a count with three significant digits and commas.
func Rounded(v float64) string {
	unit := 1.0
	for v/unit >= 1000 {
		unit *= 10
	}
	return thousands(int64(math.Round(v/unit) * unit))
}
