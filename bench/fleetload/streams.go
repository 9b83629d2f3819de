package fleetload

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const (
	streamAgents  = 500
	streamViewers = 2 // of each agent
	streamDelay   = 50 * time.Millisecond

	// streamLimit bounds the p99 of a sustained rate. Streams have no questions, so
	// it alone ends a search: a longer one would let a step hide an overload in its backlog.
	streamLimit = 250 * time.Millisecond

	// CPU is compared at these rates.
	lowStreamRate, highStreamRate = 5000, 15_000

	// firstStreamRate is where the search begins.
	firstStreamRate = 20_000

	// streamEventBytes is the length of an event whose seq has three digits.
	streamEventBytes = 300
)

// streamServers are the contestants in the form Streams. No viewer offers compression.
var streamServers = []contestant{
	delayedRelay(streamDelay, firstStreamRate),
	undelayedRelay(firstStreamRate),
	deployedNATS(jetStream{}, firstStreamRate),
	deployedCentrifugo(centrifugoHistory{}, firstStreamRate),
	delayedBun(streamDelay, firstStreamRate, "BENCH_SESSIONS_ONLY=1"),
}

// streamsOf returns the streams that go with a fleet of that many consumers. They
// shrink with it but never grow, since a relay keeps 500 sessions of a fleet.
func streamsOf(consumers int) Shape {
	agents := min(streamAgents, consumers*streamAgents/StandardConsumers)
	return Shape{Agents: agents, Teams: 1, OfSession: streamViewers * agents, Streams: true}
}

// streamWords make a stream's text, so that it compresses about as prose does.
var streamWords = strings.Fields(`the a of to and in is it that this for with not on as be will now so but if then
	I we test tests file files function change changes error value returns call calls build fails passes because
	first next before after should would can read write check run add remove rename config request response
	handler parser buffer queue timeout retry lock index query table column branch commit line lines case missing`)

// textPatterns returns patterns of events that each hold a piece of an agent's text.
func textPatterns(s Shape) [][]byte {
	const end = `"}}`
	sample := events{shape: s, seq: []int64{100}}
	room := streamEventBytes - len(sample.appendText(nil, 0, 0, nil, 0)) - len(end)
	random := rand.New(rand.NewPCG(1, 1))
	began := time.Now().UTC()
	patterns := make([][]byte, sampleEvents)
	for i := range patterns {
		at := began.Add(time.Duration(i) * time.Millisecond).Format("2006-01-02T15:04:05.000Z")
		text := fmt.Appendf(nil, `,"type":"x.demo.message.delta","time":%q,"data":{"text":"`, at)
		for len(text) < room {
			text = append(text, streamWords[random.IntN(len(streamWords))]+" "...)
		}
		patterns[i] = append(text[:room], end...)
	}
	return patterns
}
