package backend

import (
	"os" //determinism:ok it only tells the system what will be read

	"golang.org/x/sys/unix"
)

// adviceBytes is what the system takes of one advice at the least, with its usual settings.
const adviceBytes = 128 << 10

// bringIn has the system read a block of a file, without waiting for it and without copying what it has in memory.
func bringIn(file *os.File, at int64) {
	for end := at + blockBytes; at < end; at += adviceBytes {
		if unix.Fadvise(int(file.Fd()), at, adviceBytes, unix.FADV_WILLNEED) != nil {
			return // whoever needs the pages reads them
		}
	}
}
