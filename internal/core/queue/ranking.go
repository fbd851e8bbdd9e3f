package queue

import (
	"github.com/fairlead/fairlead/internal/base/heap"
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
		r.order().Push(&r.tenants, t)
	case score == 0:
		r.order().Remove(&r.tenants, s.index)
	default:
		r.order().Fix(r.tenants, s.index)
	}
}

// top returns the n tenants with the highest scores, in order. They stay in the ranking.
func (r *ranking[T]) top(n int) (list []T) {
	for len(list) < n && r.Len() > 0 {
		list = append(list, r.order().Pop(&r.tenants))
	}
	for _, t := range list {
		r.order().Push(&r.tenants, t)
	}
	return list
}

func (r *ranking[T]) Len() int { return len(r.tenants) }

func (r *ranking[T]) order() heap.Order[T] {
	return heap.Order[T]{
		Less: func(a, b T) bool {
			if x, y := a.rankIn(r.which).score, b.rankIn(r.which).score; x != y {
				return x > y
			}
			return a.name() < b.name()
		},
		Moved: func(t T, i int) { t.rankIn(r.which).index = i },
	}
}
