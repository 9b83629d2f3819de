package report

import (
	"bytes"
	"image/color"
	"math"
	"slices"
	"strings"

	gonum "gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// Sizes in pixels. A bar chart's height depends on its number of bars.
const (
	plotWidth   = 900
	plotHeight  = 480
	plotMargin  = 16
	legendWidth = 190
	barHeight   = 20
	barGap      = 14
)

// pixel is a CSS pixel in the library's unit.
const pixel = vg.Inch / 96

// colors are those of targetOrder, then those of other targets. The relay's
// is the strongest, the floors are greys and blues. Shared, immutable.
var colors = []color.Color{
	rgb(0xd62728), rgb(0xff7f0e),
	rgb(0x444444), rgb(0x9a9a9a),
	rgb(0x1f4e9c), rgb(0x6fa8dc),
	rgb(0x2ca02c), rgb(0x9467bd), rgb(0x8c564b),
	rgb(0x17becf), rgb(0xbcbd22), rgb(0xe377c2),
}

var gridColor = rgb(0xd8dee4)

func rgb(hex uint32) color.Color {
	return color.RGBA{R: uint8(hex >> 16), G: uint8(hex >> 8), B: uint8(hex), A: 0xff}
}

// line is the curve of one target. A point of 0 was not measured.
type line struct {
	target string
	y      []float64
}

// lineChart has a logarithmic y axis, since rivals differ hundredfold.
type lineChart struct {
	title, xTitle, yTitle string
	x                     []string
	text                  func(float64) string // formats a y value
	lines                 []line
}

// add adds a line that has at least one point. The relay's lines are drawn
// last, so that no other hides them.
func (c *lineChart) add(l line) {
	if slices.Max(l.y) <= 0 {
		return
	}
	c.lines = append(c.lines, l)
	slices.SortStableFunc(c.lines, func(a, b line) int { return relayLast(a) - relayLast(b) })
}

// relayLast returns 1 for a line of the relay, else 0.
func relayLast(l line) int {
	if strings.HasPrefix(l.target, TargetSluice) {
		return 1
	}
	return 0
}

// svg draws the chart; it has at least one line.
func (c *lineChart) svg() ([]byte, error) {
	p := newPlot(c.title, c.xTitle)
	grid := plotter.NewGrid()
	grid.Horizontal.Color = gridColor
	grid.Vertical.Color = nil
	p.Add(grid)

	legend := newLegend()
	palette := c.palette()
	for i, l := range c.lines {
		curve, marks, err := plotter.NewLinePoints(l.points())
		if err != nil {
			return nil, err
		}
		curve.Color = palette[i]
		curve.Width = 2 * pixel
		marks.GlyphStyle = draw.GlyphStyle{Color: palette[i], Shape: draw.CircleGlyph{}, Radius: 3 * pixel}
		if strings.HasPrefix(l.target, TargetFloor) {
			// Larger markers keep a floor visible when another line covers it.
			marks.Shape = draw.BoxGlyph{}
			marks.Radius = 6 * pixel
		}
		p.Add(curve, marks)
		legend.Add(l.target, curve, marks)
	}

	p.NominalX(c.x...)
	p.X.Min = -0.5
	p.X.Max = float64(len(c.x)) - 0.5
	p.Y.Label.Text = c.yTitle
	spanDecades(&p.Y, c.text)
	return render(p, &legend, plotHeight)
}

// points returns what was measured.
func (l line) points() plotter.XYs {
	var points plotter.XYs
	for x, y := range l.y {
		if y > 0 {
			points = append(points, plotter.XY{X: float64(x), Y: y})
		}
	}
	return points
}

// palette returns the colour of each line. A known target always has the same.
func (c *lineChart) palette() []color.Color {
	palette := make([]color.Color, len(c.lines))
	others := len(targetOrder)
	for i, l := range c.lines {
		rank := targetRank(l.target)
		if rank == len(targetOrder) {
			rank = others
			others++
		}
		palette[i] = colors[rank%len(colors)]
	}
	return palette
}

// spanDecades makes an axis logarithmic, and widens it to whole decades.
func spanDecades(axis *gonum.Axis, text func(float64) string) {
	low := math.Floor(math.Log10(axis.Min))
	high := max(math.Ceil(math.Log10(axis.Max)), low+1)
	var marks gonum.ConstantTicks
	for exponent := low; exponent <= high; exponent++ {
		value := math.Pow(10, exponent)
		marks = append(marks, gonum.Tick{Value: value, Label: text(value)})
	}
	axis.Scale = gonum.LogScale{}
	setTicks(axis, marks)
}

// bar is one target with a value for each series. A value of 0 was not
// measured.
type bar struct {
	target string
	values []float64
}

// barChart has horizontal bars on a linear axis from zero, so that their
// lengths compare, each with its value beside it.
type barChart struct {
	title, xTitle string
	text          func(float64) string
	series        []string
	bars          []bar
}

// svg draws the chart; it has at least one bar.
func (c *barChart) svg() ([]byte, error) {
	p := newPlot(c.title, c.xTitle)
	grid := plotter.NewGrid()
	grid.Horizontal.Color = nil
	grid.Vertical.Color = gridColor
	p.Add(grid)

	// The library draws the first category at the bottom.
	rows := slices.Clone(c.bars)
	slices.Reverse(rows)
	legend := newLegend()
	for s, name := range c.series {
		bars, labels, err := c.seriesOf(rows, s)
		if err != nil {
			return nil, err
		}
		p.Add(bars, labels)
		legend.Add(name, bars)
	}

	var names []string
	for _, row := range rows {
		names = append(names, row.target)
	}
	p.NominalY(names...)
	p.Y.Min = -0.5
	p.Y.Max = float64(len(rows)) - 0.5

	// A tenth more than the longest bar leaves room for its value.
	step, count := ticks(p.X.Max * 1.1)
	var marks gonum.ConstantTicks
	for i := range count + 1 {
		value := step * float64(i)
		marks = append(marks, gonum.Tick{Value: value, Label: c.text(value)})
	}
	setTicks(&p.X, marks)

	height := 150 + len(rows)*(len(c.series)*barHeight+barGap)
	if len(c.series) == 1 {
		return render(p, nil, height)
	}
	return render(p, &legend, height)
}

// seriesOf returns the bars of series s, and their values as text.
func (c *barChart) seriesOf(rows []bar, s int) (*plotter.BarChart, *plotter.Labels, error) {
	var values plotter.Values
	var texts plotter.XYLabels
	for y, row := range rows {
		value := row.values[s]
		values = append(values, value)
		if value > 0 {
			texts.XYs = append(texts.XYs, plotter.XY{X: value, Y: float64(y)})
			texts.Labels = append(texts.Labels, c.text(value))
		}
	}
	bars, err := plotter.NewBarChart(values, barHeight*pixel)
	if err != nil {
		return nil, nil, err
	}
	bars.Horizontal = true
	bars.Color = colors[s%len(colors)]
	bars.LineStyle.Width = 0
	bars.Offset = vg.Length(len(c.series)-1-2*s) * bars.Width / 2

	labels, err := plotter.NewLabels(texts)
	if err != nil {
		return nil, nil, err
	}
	labels.Offset = vg.Point{X: 6 * pixel, Y: bars.Offset}
	for i := range labels.TextStyle {
		labels.TextStyle[i].Font = sans(13)
		labels.TextStyle[i].YAlign = draw.YCenter
	}
	return bars, labels, nil
}

// ticks returns a round step and how many of them reach longest: 3 to 7.
func ticks(longest float64) (step float64, count int) {
	if longest <= 0 {
		return 1, 1
	}
	step = math.Pow(10, math.Floor(math.Log10(longest)))
	switch digit := longest / step; { // 1 <= digit < 10
	case digit <= 1.4:
		step /= 5
	case digit <= 3:
		step /= 2
	case digit > 6:
		step *= 2
	}
	return step, int(math.Ceil(longest / step))
}

// setTicks makes an axis run from the first mark to the last.
func setTicks(axis *gonum.Axis, marks gonum.ConstantTicks) {
	axis.Tick.Marker = marks
	axis.Min = marks[0].Value
	axis.Max = marks[len(marks)-1].Value
}

func sans(pixels vg.Length) font.Font {
	return font.Font{Typeface: "Liberation", Variant: "Sans", Size: pixels * pixel}
}

func newPlot(title, xTitle string) *gonum.Plot {
	p := gonum.New()
	p.Title.Text = title
	p.Title.TextStyle.Font = sans(17)
	p.Title.Padding = plotMargin * pixel
	p.X.Label.Text = xTitle
	for _, axis := range []*gonum.Axis{&p.X, &p.Y} {
		axis.Label.TextStyle.Font = sans(14)
		axis.Label.Padding = 8 * pixel
		axis.Tick.Label.Font = sans(13)
	}
	return p
}

func newLegend() gonum.Legend {
	legend := gonum.NewLegend()
	legend.TextStyle.Font = sans(13)
	legend.Top = true
	legend.Left = true
	legend.Padding = 6 * pixel
	return legend
}

// render draws p on a white ground. A legend goes beside it, where it hides
// nothing.
func render(p *gonum.Plot, legend *gonum.Legend, heightPixels int) ([]byte, error) {
	const margin = plotMargin * pixel
	image := vgsvg.New(plotWidth*pixel, vg.Length(heightPixels)*pixel)
	whole := draw.New(image)
	whole.SetColor(color.White)
	whole.Fill(whole.Path())

	area := draw.Crop(whole, margin, -margin, margin, -margin)
	if legend != nil {
		legend.Draw(draw.Crop(whole, (plotWidth-legendWidth)*pixel, 0, 0, -3*margin))
		area = draw.Crop(area, 0, -legendWidth*pixel, 0, 0)
	}
	// The library would reserve room for this title above a logarithmic axis.
	if title := p.Y.Label; title.Text != "" {
		title.TextStyle.Rotation = math.Pi / 2
		area.FillText(title.TextStyle, vg.Point{X: area.Min.X + margin, Y: area.Center().Y}, title.Text)
		area = draw.Crop(area, 2*margin, 0, 0, 0)
		p.Y.Label.Text = ""
	}
	p.Draw(area)

	var b bytes.Buffer
	_, err := image.WriteTo(&b)
	return b.Bytes(), err
}
