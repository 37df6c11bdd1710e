package settings

import (
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// judgeLogPlace takes --wal-dir where the log is in that directory: DATA-DIR/wal may be a link to it, which whatever reads a
// data directory follows.
func judgeLogPlace(l *loader, g given) {
	place := filepath.Join(l.cfg.DataDir, datadir.WAL)
	want, err := filepath.Abs(g.text)
	if err != nil {
		l.wrong("%s: %w", g.where, err)
		return
	}
	if have, err := filepath.Abs(place); err == nil && have == want {
		return
	}
	have, errHave := os.Stat(place)
	wanted, errWanted := os.Stat(want)
	if errHave == nil && errWanted == nil && os.SameFile(have, wanted) {
		return
	}
	from, to := shellword.Quote(place), shellword.Quote(want)
	l.wrong("%s: the WAL is always in %s. To put it on another disk, start the member once without this setting, stop it, "+
		"and replace that directory with a symbolic link: mkdir -p %s && mv %s/* %s && rmdir %s && ln -s %s %s",
		g.where, place, to, from, to, from, to, from)
}
