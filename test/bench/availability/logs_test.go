package availability

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// emptyLogDir removes the logs of a system's earlier run, and returns their directory. It returns "" if no logs are kept.
func emptyLogDir(t *testing.T) string {
	if *logDir == "" {
		return ""
	}
	dir := filepath.Join(*logDir, path.Base(t.Name()))
	testkit.Must(t, os.RemoveAll(dir))
	return dir
}

func (s *system) saveTrace(file string, l *load) {
	var trace strings.Builder
	fmt.Fprintf(&trace, "# fault from %s to %s; leader %s, follower %s\n", clock(s.begin), clock(s.end), s.Members[leader].Name, s.Members[follower].Name)
	names := map[uint64]string{0: "-"}
	for _, m := range s.Members {
		names[m.ID] = m.Name
		fmt.Fprintf(&trace, "# %s is %x at %s\n", m.Name, m.ID, m.Host.IP)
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
	s.AppendLog(file, "%s", &trace)
}

func clock(t time.Time) string { return t.Format("15:04:05.000") }
