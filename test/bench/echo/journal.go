package main

import (
	"bytes"
	"sync"

	"github.com/quorumkv/quorumkv/internal/env"
)

const (
	journalBytes = 64 << 20
	// recordBytes is about a put of the benchmark in a log.
	recordBytes = 384
)

// journal writes and syncs as QuorumKV's log does: past the page cache, over zeros. When it is full, it begins again.
type journal struct {
	mu     sync.Mutex
	file   env.File
	at     int64
	record []byte
	// giveWay lets the messages of the same round leave first.
	giveWay func()
}

func openJournal(dir string) (*journal, error) {
	system, err := env.NewOS(dir)
	if err != nil {
		return nil, err
	}
	const name = "journal"
	files := system.Env().FS
	zeros, err := files.Create(name, journalBytes)
	if err != nil {
		return nil, err
	}
	defer zeros.Close()
	if err := zeros.Sync(); err != nil {
		return nil, err
	}
	file, err := files.OpenDirect(name)
	return &journal{file: file, record: bytes.Repeat([]byte{1}, recordBytes), giveWay: system.Env().GiveWay}, err
}

func (j *journal) append() {
	j.mu.Lock()
	defer j.mu.Unlock()
	_, err := j.file.WriteAt(j.record, j.at)
	check(err)
	check(j.file.Sync())
	j.at = (j.at + recordBytes) % (journalBytes - journalBytes%recordBytes)
}
