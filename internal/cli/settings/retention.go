package settings

import "github.com/quorumkv/quorumkv/server/compactor"

// judgeRetention warns of an --auto-compaction-retention that means nothing, and keeps all history: builds that had no automatic
// compaction started with any text there, and an upgrade must not keep a member from starting.
func (l *loader) judgeRetention() {
	mode := l.cfg.AutoCompactionMode
	if mode != compactor.ModePeriodic && mode != compactor.ModeRevision {
		return // an error of its own
	}
	if _, err := compactor.ParseRetention(mode, l.cfg.AutoCompactionRetention); err != nil {
		l.warn("%s: %q is ignored, so auto-compaction is disabled: %v", l.taken["auto-compaction-retention"].where,
			l.cfg.AutoCompactionRetention, err)
		l.cfg.AutoCompactionRetention = "0"
	}
}
