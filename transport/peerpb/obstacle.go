package peerpb

// Stuck reports whether requests have made no progress for a whole request timeout. The other obstacles, a start and an election, are
// reported at once and usually end while a request waits.
func (o Obstacle) Stuck() bool { return o > Obstacle_NO_LEADER }
