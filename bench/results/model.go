package results

import "time"

// Format is the version of the file.
const Format = 1

// The values of Run.Suite.
const (
	Full  = "full"
	Quick = "quick" // a smoke test, whose figures mean nothing
)

// Run is the content of a file of results.
type Run struct {
	Format     int           `json:"format"`
	Suite      string        `json:"suite"`
	Revision   string        `json:"revision"` // of the relay
	Started    time.Time     `json:"started"`
	Took       time.Duration `json:"took_ns"`
	Machine    Machine       `json:"machine"`
	Distance   string        `json:"distance,omitempty"` // the slow disk or network of all loads
	Benchmarks []*Benchmark  `json:"benchmarks"`
}

// Benchmark is the results of one benchmark.
type Benchmark struct {
	Layout
	Servers []Server `json:"servers"` // in the order of the tables
	Samples []Sample `json:"samples"` // in the order of measuring

	about string // of its own run, if that differs from the others of a directory
}

// Layout says how a benchmark's samples are shown.
type Layout struct {
	Name   string `json:"name"`
	Title  string `json:"title"`
	Method string `json:"method,omitempty"` // Markdown

	// Tables choose what is shown. Without any, every sample is.
	Tables []Table `json:"tables,omitempty"`
	Goals  []Goal  `json:"goals,omitempty"`
	Plots  []Plot  `json:"plots,omitempty"`

	// Overview, if it has rows, ends the report with a table that has a column for each server.
	Overview []Row `json:"overview,omitempty"`
}

// Row is one measure of one load in the overview.
type Row struct {
	Title   string  `json:"title"`
	Load    string  `json:"load"`
	Measure Measure `json:"measure"`

	// Words has the cells of the servers that cannot do the load's work, by their names.
	Words map[string]string `json:"words,omitempty"`
}

// Server is how a server is shown.
type Server struct {
	Name  string `json:"name"`
	Title string `json:"title,omitempty"`
	Color string `json:"color,omitempty"` // as #rrggbb, for a light or a dark ground
}

// Key names one server under one load.
type Key struct {
	Load   string `json:"load"`
	Server string `json:"server"`
}

// Sample is what one server measured under one load in one round.
type Sample struct {
	Key
	Round  int     `json:"round"` // from 1
	Values []Value `json:"values,omitempty"`
	Stolen float64 `json:"stolen,omitempty"` // the hypervisor's share of the time
	Note   string  `json:"note,omitempty"`   // such as why there are no values

	Overloaded bool `json:"overloaded,omitempty"` // the server did not keep up in this round
}

// MaxStolen is the share of a sample's time that the hypervisor may take without disturbing it.
const MaxStolen = 0.05

// Unit says how a number is formatted.
type Unit string

// The units.
const (
	Nanos  Unit = "ns"
	Bytes  Unit = "bytes"
	Count  Unit = "count"  // also rates, whose measure is named like "events/s"
	Share  Unit = "share"  // 1 is 100 %
	Factor Unit = "factor" // a ratio
	Number Unit = "number" // such as cores
)

// Measure is a kind of number. Its name is also the head of its column.
type Measure struct {
	Name string `json:"measure"`
	Unit Unit   `json:"unit"`
}

// Measures that several benchmarks have.
var (
	P50                 = Measure{"p50", Nanos}
	P99                 = Measure{"p99", Nanos}
	Slowest             = Measure{"slowest", Nanos}
	CPUPerDelivery      = Measure{"CPU per delivery", Nanos}
	CPUPerEvent         = Measure{"CPU per event", Nanos}
	Cores               = Measure{"cores", Number}
	EventsPerSecond     = Measure{"events/s", Count}
	DeliveriesPerSecond = Measure{"deliveries/s", Count}
	Consumers           = Measure{"consumers", Count}
	Memory              = Measure{"memory", Bytes}
	MemoryPerConnection = Measure{"memory per connection", Bytes}
)

// Value is one number of a sample.
type Value struct {
	Measure
	Value float64 `json:"value"`
}

// Of returns a value of the measure.
func (m Measure) Of(v float64) Value { return Value{m, v} }

// Time returns a value of a measure in Nanos.
func (m Measure) Time(d time.Duration) Value { return Value{m, float64(d)} }

// Table shows some loads, with a row for each load and server and a column for each measure.
// Loads with different measures get separate tables under the one title.
type Table struct {
	Title string `json:"title,omitempty"`
	Note  string `json:"note,omitempty"` // Markdown

	Loads    []string  `json:"loads,omitempty"`    // patterns of path.Match; none means all
	Measures []Measure `json:"measures,omitempty"` // none means all

	// Each of Ratios gets a second column, with the row's figure divided by that of Against.
	// An empty member of Against stands for the row's own load or server.
	Ratios  []Measure `json:"ratios,omitempty"`
	Against Key       `json:"against,omitzero"`
}

// Goal is a row of the summary: one figure or ratio, and the bound that it should keep.
type Goal struct {
	Title   string  `json:"title"`
	Measure Measure `json:"measure"`
	Of      Key     `json:"of"`

	// Against, if any, make the figure a ratio to the best of them in the same round: the
	// highest under AtLeast, and otherwise the lowest.
	Against []Key `json:"against,omitempty"`

	Limit Limit   `json:"limit,omitempty"` // without one, the row only reports
	Bound float64 `json:"bound,omitempty"`
}

// Limit is the side of its bound on which a goal is met.
type Limit string

// The limits.
const (
	AtLeast Limit = "at least"
	AtMost  Limit = "at most"
	Below   Limit = "below"
)

// Plot is an SVG file beside the report. A plot without any figure is left out.
type Plot struct {
	File  string `json:"file"`
	Title string `json:"title"`
	Note  string `json:"note,omitempty"`

	// With X, each server has a line with a point for each load, on logarithmic axes, and the
	// panels stand two to a row. Without it, each load and server has a bar.
	X      Measure `json:"x,omitzero"`
	Panels []Panel `json:"panels"`
}

// Panel shows one measure of some loads.
type Panel struct {
	Title   string   `json:"title"`
	Loads   []string `json:"loads,omitempty"` // as in Table
	Measure Measure  `json:"measure"`
	Limit   float64  `json:"limit,omitempty"` // is drawn across the lines
	Detail  Measure  `json:"detail,omitzero"` // is written beside each bar
}
