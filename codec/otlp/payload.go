package otlp

import "strconv"

// The core types that records become.
const (
	sessionStarted = "session.started"
	sessionEnded   = "session.ended"
	runStarted     = "run.started"
	runFinished    = "run.finished"
	runFailed      = "run.failed"
	toolRequested  = "tool.requested"
	toolCompleted  = "tool.completed"
	toolFailed     = "tool.failed"
	toolDenied     = "tool.denied"
)

// The GenAI conventions' names, in attributes and in payloads.
const (
	keyModel      = "gen_ai.request.model"
	keyInput      = "gen_ai.usage.input_tokens"
	keyOutput     = "gen_ai.usage.output_tokens"
	keyCacheRead  = "gen_ai.usage.cache_read.input_tokens"
	keyCacheWrite = "gen_ai.usage.cache_creation.input_tokens"

	// keyCacheWriteRenamed is the newer name. Payloads keep the older one.
	keyCacheWriteRenamed = "gen_ai.usage.cache_write.input_tokens"
)

// usage is what one request used. Any number may be absent.
type usage struct {
	input, output         int64 // input includes the two below
	cacheRead, cacheWrite int64
	dollars               float64
}

func (u usage) reported() bool { return u.input != absent || u.output != absent || u.dollars != absent }

// totals adds the members that run.finished has for usage.
func (o object) totals(u usage) object {
	o = o.count(keyInput, u.input).count(keyOutput, u.output)
	if u.dollars != absent {
		o = strconv.AppendFloat(o.begin("cost").name("total"), u.dollars, 'g', -1, 64)
		o = o.text("currency", "USD").end()
	}
	return o
}

// usageData returns the payload of a usage event (R1205).
func usageData(model string, u usage) []byte {
	return newObject().text(keyModel, model).totals(u).count(keyCacheRead, u.cacheRead).count(keyCacheWrite, u.cacheWrite).end()
}

// toolData begins the payload of a tool's event.
func toolData(name, callID string) object {
	return newObject().begin("tool").text("name", name).text("call_id", callID).end()
}

func (o object) failure(errorType string) object {
	return o.begin("error").text("type", errorType).end()
}
