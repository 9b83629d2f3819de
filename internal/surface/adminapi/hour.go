package adminapi

// Unit says how to show a value.
type Unit string

// Units of series and columns.
const (
	Count          Unit = "count"
	PerSecond      Unit = "1/s"
	Bytes          Unit = "bytes"
	BytesPerSecond Unit = "bytes/s"
	Seconds        Unit = "seconds"
	Ratio          Unit = "ratio" // 1 is 100 %
	Time           Unit = "time"  // Unix milliseconds, 0 for never; columns only
	Text           Unit = "text"  // columns only
)

// Hour is the recorded last hour, or its newest part.
type Hour struct {
	// Started is when the relay started. If it changes, earlier samples belong to
	// another process.
	Started int64 `json:"started"`
	Now     int64 `json:"now"`
	// Times has the end of each sample, oldest first. Older samples are further
	// apart, and hold the highest value of their span.
	Times   []int64  `json:"times"`
	Series  []Series `json:"series"`
	Moments []Moment `json:"moments"`
}

// Series is one line of a plot.
type Series struct {
	ID     string    `json:"id"`
	Plot   string    `json:"plot"` // the title; a plot's series have one unit
	Label  string    `json:"label"`
	Unit   Unit      `json:"unit"`
	Bound  float64   `json:"bound,omitempty"` // 0 for none
	Values []float64 `json:"values"`          // one for each of Hour.Times; finite
}

// Moment is something notable that happened, with its cause.
type Moment struct {
	Time int64  `json:"time"`
	Kind string `json:"kind"`
	Text string `json:"text"`
}
