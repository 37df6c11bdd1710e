package peerpb

import "time"

// WAL returns the age of the sender's WAL writes.
func (c *Condition) WAL() time.Duration { return time.Duration(c.GetWalMs()) * time.Millisecond }

// Flush returns the age of the sender's flushes.
func (c *Condition) Flush() time.Duration { return time.Duration(c.GetFlushMs()) * time.Millisecond }

// Apply returns the age of the sender's applies.
func (c *Condition) Apply() time.Duration { return time.Duration(c.GetApplyMs()) * time.Millisecond }

// Disk returns the higher age of the sender's WAL writes and flushes.
func (c *Condition) Disk() time.Duration { return max(c.WAL(), c.Flush()) }

// Oldest returns the highest age of the sender's local work.
func (c *Condition) Oldest() time.Duration {
	return time.Duration(max(c.GetWalMs(), c.GetFlushMs(), c.GetApplyMs())) * time.Millisecond
}
