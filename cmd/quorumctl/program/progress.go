package program

import (
	"io"
	"os"
	"strings"

	"github.com/cheggaaa/pb/v3"
	"golang.org/x/term"
)

// countTemplate is a bar without an end: how much was done, and how fast.
const countTemplate = `{{string . "prefix"}} {{counters . "%s / %s" "%[1]s"}} {{speed . }}`

// Progress starts a bar on standard error, if that is a terminal: in a file it would only be in the way. A total of zero
// means that the total is unknown. If what begins with "bytes", the numbers have units such as MiB.
func (run *Run) Progress(what string, total int64) *pb.ProgressBar {
	bar := pb.New64(total).Set("prefix", what)
	if strings.HasPrefix(what, "bytes") {
		bar.Set(pb.Bytes, true)
	}
	if total == 0 {
		bar.SetTemplateString(countTemplate)
	}
	if f, ok := run.Console.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return bar.SetWriter(f).Start()
	}
	return bar.SetWriter(io.Discard).Set(pb.Static, true).Start()
}
