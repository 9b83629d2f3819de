package life

import "time"

// operation is something that the manual lets users do. It keeps the model up to date. If it does
// not apply, it does nothing, so that any part of a life is a life too.
type operation struct {
	do           func(l *life, fleet string)
	weight       int  // how often it is drawn
	takesMinutes bool // only the slow tests draw it
}

var operations = map[string]operation{
	// Events.
	"publish": {do: (*life).publish, weight: 2},
	"otlp":    {do: (*life).exportSpan, weight: 2},
	"burst":   {do: (*life).burst, weight: 2},
	"fill":    {do: (*life).fill, weight: 3},
	"crowd":   {do: (*life).crowd, weight: 2},
	"delete":  {do: (*life).deleteSession, weight: 2},

	// Kept questions.
	"ask":       {do: (*life).ask, weight: 5},
	"asklarge":  {do: (*life).askLarge, weight: 2},
	"expire":    {do: (*life).askBriefly, weight: 2},
	"flood":     {do: (*life).flood, weight: 1},
	"answer":    {do: (*life).answer, weight: 3},
	"misanswer": {do: (*life).misanswer, weight: 1},
	"handover":  {do: (*life).handOver, weight: 2},
	"take":      {do: (*life).take, weight: 2},
	"withdraw":  {do: (*life).withdraw, weight: 1},

	// Fleets and access.
	"erase":   {do: (*life).erase, weight: 2},
	"retire":  {do: (*life).retire, weight: 1, takesMinutes: true},
	"revoke":  {do: (*life).revoke, weight: 1},
	"renew":   {do: (*life).renew, weight: 1},
	"owners":  {do: (*life).turnOwnersOn, weight: 1},
	"intrude": {do: (*life).intrude, weight: 2},
	"limit":   {do: (*life).limitBuffers, weight: 1},

	// The operator and the machine.
	"restart":  {do: func(l *life, _ string) { l.roll(gracefully) }, weight: 2},
	"kill":     {do: (*life).kill, weight: 3},
	"overlap":  {do: (*life).overlap, weight: 1},
	"resize":   {do: (*life).resize, weight: 2},
	"backup":   {do: (*life).backUp, weight: 2},
	"restore":  {do: (*life).restore, weight: 2},
	"export":   {do: (*life).export, weight: 1},
	"visit":    {do: (*life).visit, weight: 2},
	"fulldisk": {do: (*life).fillDisk, weight: 1},

	// Time. A pause lets the relay do what it puts off, and an age lets the history expire.
	"pause":    {do: func(*life, string) { time.Sleep(4 * time.Second) }, weight: 1},
	"age":      {do: func(*life, string) { sleep(shortAge + 40*time.Second) }, weight: 1, takesMinutes: true},
	"downtime": {do: (*life).downtime, weight: 1, takesMinutes: true},
}
