package testbed

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// AppendLog appends to a file in [Config.LogDir], if that is set. It is safe from any goroutine.
func (b *Testbed) AppendLog(name, format string, args ...any) {
	if b.config.LogDir == "" {
		return
	}
	if err := appendFile(filepath.Join(b.config.LogDir, name), fmt.Sprintf(format, args...)); err != nil {
		b.t.Error(err)
	}
}

func appendFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	return errors.Join(err, file.Close())
}

// saveLog saves the output of the member's last process.
func (m *Member) saveLog() {
	if lines := m.Log(math.MaxInt); len(lines) > 0 {
		m.bed.AppendLog(m.Name+".log", "%s\n", strings.Join(lines, "\n"))
	}
}
