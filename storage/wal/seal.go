package wal

// Seal writes a frame without content behind the last one. It needs no sync: if it survives, it proves that the frame
// before it was synced once, and tells where the log ended; if not, nothing is lost. It does nothing if the last frame
// is a seal with that commit index, or was not synced and so has nothing to be proven, or if the segment has no room for a second seal.
func (l *Log) Seal(commit uint64) error {
	if err := l.prepareWrite(); err != nil {
		return err
	}
	if l.sealed && commit <= l.hint {
		return nil
	}
	if cap(l.buf) > maxSealedBuffer {
		l.buf = nil
	}
	h, err := l.frame(Record{Commit: commit})
	if err != nil {
		return l.fail(err)
	}
	return l.appendHint(h, false)
}

// CommitHint is the highest commit index that was written.
func (l *Log) CommitHint() uint64 { return l.hint }

// Sync makes everything durable that was written, including a seal.
func (l *Log) Sync() error {
	if err := l.prepareWrite(); err != nil {
		return err
	}
	l.unsynced = true
	return l.settle()
}

// appendHint writes a seal, which carries the commit index, if there is room and a use for it. A hint is no reason to
// sync: sync only asks for what was written before.
func (l *Log) appendHint(h frameHeader, sync bool) error {
	if sync {
		if err := l.settle(); err != nil {
			return err
		}
	}
	useless := l.sealed && h.commit == l.hint
	if useless || l.unsynced || l.off+frameHeaderSize > l.size {
		return nil
	}
	h.prevCRC = l.chain
	l.buf = encodeFrame(l.buf[:0], l.crc.at(l.off), &h, nil, nil)
	if err := l.write(h, false, nil); err != nil {
		return err
	}
	l.off += h.size()
	l.advance(h, Record{})
	return nil
}
