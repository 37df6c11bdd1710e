package wal

import "github.com/quorumkv/quorumkv/internal/env"

const (
	// startBytes is the free space below which a start releases more: for its own segment, and for the first commits of the state file.
	startBytes = 4 * unpreparedBytes
	// holeAlign keeps a hole out of every block and page that has a part of a frame.
	holeAlign = 64 << 10
)

// releaseUnused frees the preallocated space after the last frame of each segment, if the disk is nearly full. Nothing is appended to
// these segments any more (W4). They keep their size and end in zeros, so they read as before whatever a crash undoes. A log with damage
// is left as it is.
func (l *Reading) releaseUnused() {
	files, ok := l.fs.(env.HolePuncher)
	if !ok || l.replay.ignored != "" {
		return
	}
	if free, err := l.fs.Free(l.dir); err != nil || free >= startBytes {
		return
	}
	for i := range l.links {
		s := &l.links[i]
		if from := (s.end + holeAlign - 1) / holeAlign * holeAlign; s.end > 0 && from < s.bytes {
			_ = files.PunchHole(s.name, from, s.bytes-from) // the start reports it if the space is missing
		}
	}
}
