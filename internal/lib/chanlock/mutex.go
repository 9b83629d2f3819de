package chanlock

import "sync"

// Mutex is a lock that is made of a channel. The zero value is unlocked. It must not be
// copied after its first use.
type Mutex struct {
	once sync.Once
	held chan struct{} // has one token while the mutex is locked
}

// Lock waits until the mutex is free, and takes it.
func (m *Mutex) Lock() { m.channel() <- struct{}{} }

// Unlock frees the mutex. It panics if the mutex is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.channel():
	default:
		panic("chanlock: unlock of an unlocked mutex")
	}
}

func (m *Mutex) channel() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}
