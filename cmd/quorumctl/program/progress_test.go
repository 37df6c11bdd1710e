package program

import (
	"strings"
	"testing"
)

func TestProgressText(t *testing.T) {
	for total, want := range map[int64]string{0: "keys 25 ", 100: "keys 25 / 100 "} {
		bar := new(Run).Progress("keys", total).Add(25)
		if got := bar.String(); !strings.HasPrefix(got, want) || strings.Contains(got, "%!") {
			t.Errorf("the progress towards %d is %q, want %q first", total, got, want)
		}
	}
}
