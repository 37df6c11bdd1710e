package work

import (
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

// Queue measures the age of the oldest job in a FIFO queue. A job ages from when it becomes the oldest.
type Queue struct {
	// Limit is the age from which the work is late, and also for how long Recent remembers a slow job.
	Limit time.Duration

	jobs          int
	since         steady.Time
	took, peak    time.Duration // the last job, and the last slow job
	ended, peakAt steady.Time   // the ends of those two jobs
	awaited       uint64        // see Follow
}

// Begin records a new job.
func (q *Queue) Begin(now steady.Time) {
	q.jobs++
	if q.jobs == 1 {
		q.since = now
	}
}

// End records the end of the oldest job.
func (q *Queue) End(now steady.Time) {
	q.jobs--
	q.took, q.ended, q.since = now.Sub(q.since), now, now
	if q.took >= q.peak/2 || now.Sub(q.peakAt) >= q.Limit {
		q.peak, q.peakAt = q.took, now
	}
}

// Follow replaces Begin and End for an index that has to reach a moving target. A job ends when the index reaches the target that it had
// when the job began, so a backlog ages although the index advances.
func (q *Queue) Follow(now steady.Time, index, target uint64) { q.FollowSince(now, index, target, now) }

// FollowSince is like Follow, but a job ages from when its target was set, which may be before the previous job ended.
func (q *Queue) FollowSince(now steady.Time, index, target uint64, set steady.Time) {
	if q.Busy() && index >= min(q.awaited, target) {
		q.End(now)
	}
	if !q.Busy() && index < target {
		q.awaited = target
		q.Begin(set)
	}
}

// PeerReached takes the index of the member with which a followed queue is compared. Once that member has finished the last job too,
// Recent remembers the job only for Limit. Otherwise a long hang would count for as long again, because Follow misses short jobs.
func (q *Queue) PeerReached(index uint64) {
	if !q.Busy() && index >= q.awaited {
		q.took = 0
	}
}

// Reset forgets all jobs.
func (q *Queue) Reset() { *q = Queue{Limit: q.Limit} }

// Busy reports whether a job is unfinished.
func (q *Queue) Busy() bool { return q.jobs > 0 }

// Age returns the age of the oldest unfinished job, or 0.
func (q *Queue) Age(now steady.Time) time.Duration {
	if !q.Busy() {
		return 0
	}
	return now.Sub(q.since)
}

// Late reports whether the age exceeds the limit.
func (q *Queue) Late(now steady.Time) bool { return q.Age(now) > q.Limit }

// Recent is like Age, but includes the jobs that have just ended. A slow queue thus does not look fast between two jobs.
func (q *Queue) Recent(now steady.Time) time.Duration {
	age := q.Age(now)
	if now.Sub(q.peakAt) < q.Limit {
		age = max(age, q.peak)
	}
	if now.Sub(q.ended) < q.took { // an equally slow member may have begun the same job only when it ended here
		age = max(age, q.took)
	}
	return age
}

// Last returns the duration of the last finished job, and when it ended.
func (q *Queue) Last() (took time.Duration, ended steady.Time) { return q.took, q.ended }

// FasterFactor is the ratio from which one member counts as faster than another.
const FasterFactor = 4
