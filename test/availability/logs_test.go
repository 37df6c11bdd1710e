package availability

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func (s *system) logPath(name string) string {
	return filepath.Join(*logDir, path.Base(s.t.Name()), name)
}

// keepLogs replaces the directory of an earlier run of this system, and saves the server logs when the test ends.
func (s *system) keepLogs() {
	if *logDir == "" {
		return
	}
	testkit.Must(s.t, errors.Join(os.RemoveAll(s.logPath("")), os.MkdirAll(s.logPath(""), 0o755)))
	s.t.Cleanup(func() {
		for _, m := range s.members {
			s.saveServerLog(m)
		}
	})
}

// appendLog appends to a file if logs are kept.
func (s *system) appendLog(name, format string, args ...any) {
	if *logDir == "" {
		return
	}
	file, err := os.OpenFile(s.logPath(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err == nil {
		_, err = fmt.Fprintf(file, format, args...)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		s.t.Error(err)
	}
}

// saveServerLog saves the output of a member's last process.
func (s *system) saveServerLog(m *member) {
	s.appendLog(m.Name+".log", "%s\n", strings.Join(m.Log(math.MaxInt), "\n"))
}

func (s *system) saveTrace(file string, l *load) {
	var trace strings.Builder
	fmt.Fprintf(&trace, "# fault from %s to %s; leader %s, follower %s\n", clock(s.begin), clock(s.end), s.members[leader].Name, s.members[follower].Name)
	names := map[uint64]string{0: "-"}
	for _, m := range s.members {
		names[m.id] = m.Name
		fmt.Fprintf(&trace, "# %s is %x at %s\n", m.Name, m.id, m.host.IP)
	}
	h := l.snapshot()
	for _, lost := range h.leaseLosses {
		fmt.Fprintf(&trace, "# lease lost at %s, last renewed through %s\n", clock(lost.at), names[lost.member])
	}
	trace.WriteString("# start, seconds into the fault, latency, method, key, member, revision, error\n")
	for _, r := range h.requests {
		method := "get"
		if r.isPut {
			method = "put"
		}
		fmt.Fprintf(&trace, "%s %.3f %.3f %s %q %s %d %v\n",
			clock(r.start), r.start.Sub(s.begin).Seconds(), r.latency().Seconds(), method, r.key, names[r.member], r.revision, r.err)
	}
	s.appendLog(file, "%s", &trace)
}

func clock(t time.Time) string { return t.Format("15:04:05.000") }
