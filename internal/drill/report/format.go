package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// seconds writes a point in time so that a column of them aligns: to a tenth of a millisecond.
func seconds(d time.Duration) string { return display.Seconds(d, 4) }

// short is display.Printable, with the middle left out if it is longer than most characters.
func short(s string, most int) string {
	r := []rune(display.Printable(s))
	if len(r) <= most {
		return string(r)
	}
	head := most * 2 / 3
	return string(r[:head]) + "…" + string(r[len(r)-(most-head-1):])
}

const mostOfValue = 40 // characters of a key or value that are shown

// request is what an operation asked for. The key is left out when it goes without saying.
func request(op history.Op, key bool) string {
	words := []string{display.Printable(string(op.Kind))}
	if op.Kind == history.Stale {
		words[0] = "serializable get"
	}
	if key {
		words = append(words, short(op.Key, mostOfValue))
		if op.Value != "" {
			words = append(words, "=")
		}
	}
	if op.Value != "" {
		words = append(words, short(op.Value, mostOfValue))
	}
	switch {
	case op.Kind == history.Lock, op.Kind == history.Fenced:
		words = append(words, "with token "+strconv.FormatInt(op.Expected, 10))
	case op.Kind == history.Swap && op.Expected == 0:
		words = append(words, "if there is no key")
	case op.Kind == history.Swap:
		words = append(words, "if at revision "+strconv.FormatInt(op.Expected, 10))
	}
	return strings.Join(words, " ")
}

// answer is what a client was told, or was not.
func answer(op history.Op) string {
	if op.Outcome != history.OK {
		text := display.Printable(string(op.Outcome))
		if op.Error != "" {
			text += ": " + short(op.Error, 120)
		}
		return text
	}
	found := "found nothing"
	if op.ModRevision != 0 || op.Found != "" {
		found = fmt.Sprintf("found %s of revision %d", short(op.Found, mostOfValue), op.ModRevision)
	}
	switch {
	case op.Kind == history.Get || op.Kind == history.Stale || op.Kind == history.Audit:
		return found
	case op.Kind == history.Swap && !op.Applied:
		return "not swapped, " + found
	case op.Kind == history.Swap:
		return "swapped"
	case op.Kind == history.Delete && !op.Applied:
		return "nothing to delete"
	case op.Kind == history.Delete:
		return "deleted"
	default:
		return "ok"
	}
}
