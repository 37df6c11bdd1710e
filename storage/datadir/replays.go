package datadir

// Replay1 and Replay2 are empty marker files. A restart creates the first one that is missing, and removes both once it has survived
// the replay of the WAL. So a stopped member with Replay2 has died in at least two restarts. Package bootstrap owns the files.
const (
	Replay1 = "replay.1"
	Replay2 = "replay.2"
)
