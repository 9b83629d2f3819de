// Package lasthour keeps an hour of samples and notable moments in bounded
// memory. It knows nothing about what is measured.
//
// With one sample a second, the last five minutes are kept as sampled. Older
// samples are merged in tens, and each ten keeps its highest value. A series
// takes 2.6 KB, and all moments together at most 100 KB.
//
// Thread rule: any goroutine may use a Recorder, which has one mutex.
package lasthour
