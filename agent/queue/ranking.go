package queue

import (
	"container/heap"
	"slices"
)

// rank is a tenant's score and heap index in one ranking.
type rank struct {
	score int64 // 0 means that the tenant is not in the ranking
	index int
}

// ranked is an element of a ranking: a *tenant, a *share or a *countedKey. Each element stores its own rank for every
// ranking.
type ranked interface {
	name() string
	rankIn(which int) *rank
}

// ranking is a heap of tenants, ordered by descending score and then by key.
type ranking[T ranked] struct {
	which   int
	tenants []T
}

// set changes the score of t, and adds or moves t accordingly. A score of 0 removes t from the ranking.
func (r *ranking[T]) set(t T, score int64) {
	s := t.rankIn(r.which)
	was := s.score
	s.score = score
	switch {
	case was == score:
	case was == 0:
		heap.Push(r, t)
	case score == 0:
		heap.Remove(r, s.index)
	default:
		heap.Fix(r, s.index)
	}
}

// top returns the n tenants with the highest scores, in order. They stay in the ranking.
func (r *ranking[T]) top(n int) (list []T) {
	for len(list) < n && r.Len() > 0 {
		list = append(list, heap.Pop(r).(T))
	}
	for _, t := range list {
		heap.Push(r, t)
	}
	return list
}

func (r *ranking[T]) Len() int { return len(r.tenants) }

func (r *ranking[T]) Less(i, j int) bool {
	a, b := r.tenants[i], r.tenants[j]
	if x, y := a.rankIn(r.which).score, b.rankIn(r.which).score; x != y {
		return x > y
	}
	return a.name() < b.name()
}

func (r *ranking[T]) Swap(i, j int) {
	r.tenants[i], r.tenants[j] = r.tenants[j], r.tenants[i]
	r.tenants[i].rankIn(r.which).index = i
	r.tenants[j].rankIn(r.which).index = j
}

func (r *ranking[T]) Push(x any) {
	t := x.(T)
	t.rankIn(r.which).index = len(r.tenants)
	r.tenants = append(r.tenants, t)
}

func (r *ranking[T]) Pop() any {
	last := len(r.tenants) - 1
	t := r.tenants[last]
	r.tenants = slices.Delete(r.tenants, last, last+1)
	return t
}
