package work

import (
	"testing"
	"time"
)

func TestQueue(t *testing.T) {
	const now, limit = 20, 10
	for name, tc := range map[string]struct {
		history     func(q *Queue)
		age, recent time.Duration
	}{
		"idle":                       {func(*Queue) {}, 0, 0},
		"oldest job":                 {func(q *Queue) { q.Begin(5); q.Begin(15) }, 15, 15},
		"at the limit":               {func(q *Queue) { q.Begin(10) }, 10, 10},
		"waiting is not counted":     {func(q *Queue) { q.Begin(5); q.Begin(6); q.End(18) }, 2, 13},
		"fast job after a slow one":  {func(q *Queue) { q.Begin(5); q.End(15); q.Begin(15); q.End(16) }, 0, 10},
		"slow job long ago":          {func(q *Queue) { q.Begin(1); q.End(10) }, 0, 0},
		"fast job long after":        {func(q *Queue) { q.Begin(1); q.End(8); q.Begin(18); q.End(19) }, 0, 1},
		"reset":                      {func(q *Queue) { q.Begin(1); q.Reset(); q.Begin(19) }, 1, 1},
		"backlog that advances":      {func(q *Queue) { q.Follow(5, 0, 9); q.Follow(19, 8, 9) }, 15, 15},
		"index that keeps following": {func(q *Queue) { q.Follow(17, 0, 9); q.Follow(19, 9, 30) }, 1, 2},
		"truncated target":           {func(q *Queue) { q.Follow(1, 0, 9); q.Follow(2, 4, 4) }, 0, 0},
	} {
		q := &Queue{Limit: limit}
		tc.history(q)
		if q.Age(now) != tc.age || q.Recent(now) != tc.recent || q.Late(now) != (tc.age > limit) {
			t.Errorf("%s: age %d, recent %d, late %t; want age %d, recent %d", name, q.Age(now), q.Recent(now), q.Late(now), tc.age, tc.recent)
		}
	}
}
