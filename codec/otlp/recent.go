package otlp

import (
	"slices"
	"unsafe"
)

// sized is a value that knows how much memory it points to.
type sized interface{ referredBytes() int }

// recent is a map that forgets its older half when the younger is full.
type recent[K comparable, V sized] struct {
	young, old generation[K, V]
	puts       uint64
}

type generation[K comparable, V sized] struct {
	values        map[K]numbered[V]
	most          int // values at any time; a map does not shrink
	referredBytes int
}

// numbered is a value with the number of its put.
type numbered[V any] struct {
	value V
	put   uint64
}

func (r *recent[K, V]) get(key K) (V, bool) {
	v, ok := r.young.values[key]
	if !ok {
		v, ok = r.old.values[key]
	}
	return v.value, ok
}

func (r *recent[K, V]) put(key K, v V, half int) {
	_, present := r.young.values[key]
	if !present && len(r.young.values) >= half {
		r.old, r.young = r.young, generation[K, V]{}
	}
	r.puts++
	r.young.put(key, numbered[V]{v, r.puts})
}

func (r *recent[K, V]) delete(key K) {
	r.young.delete(key)
	r.old.delete(key)
}

func (r *recent[K, V]) bytes() int64 { return r.young.bytes() + r.old.bytes() }

// keepLatest keeps a part of the values, which is below 1.
func (r *recent[K, V]) keepLatest(part float64) {
	count := int(part * float64(len(r.young.values)+len(r.old.values)))
	r.young = r.young.latest(count)
	r.old = r.old.latest(count - len(r.young.values))
}

func (g *generation[K, V]) put(key K, v numbered[V]) {
	if g.values == nil {
		g.values = map[K]numbered[V]{}
	}
	g.referredBytes += v.value.referredBytes() - g.values[key].value.referredBytes()
	g.values[key] = v
	g.most = max(g.most, len(g.values))
}

func (g *generation[K, V]) delete(key K) {
	g.referredBytes -= g.values[key].value.referredBytes()
	delete(g.values, key)
}

// bytes counts each slot twice, since a map that has just grown is half empty.
func (g *generation[K, V]) bytes() int64 {
	var key K
	slotBytes := int(unsafe.Sizeof(key) + unsafe.Sizeof(numbered[V]{}))
	return int64(2*slotBytes*g.most + g.referredBytes)
}

// latest returns a copy with at most count values.
func (g *generation[K, V]) latest(count int) (kept generation[K, V]) {
	count = min(count, len(g.values))
	if count == 0 {
		return kept
	}
	puts := make([]uint64, 0, len(g.values))
	for _, v := range g.values {
		puts = append(puts, v.put)
	}
	slices.Sort(puts)
	first := puts[len(puts)-count]
	for key, v := range g.values {
		if v.put >= first {
			kept.put(key, v)
		}
	}
	return kept
}
