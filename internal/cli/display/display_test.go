package display

import (
	"math"
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{Key("/a/<b>/größe"), "/a/<b>/größe"},
		{Key(""), `""`},
		{Key("a b"), `"a b"`},
		{Key(`\x1b`), `"\\x1b"`},
		{Key("\x1b[2J\n\xff\u202e\u009b"), `"\x1b[2J\n\xff\u202e\u009b"`},
		{Text("a \"b\" \x1b[2J\n\xff\u202e"), `a "b" \x1b[2J\n\xff\u202e`},
		{Bytes(0), "0 B"},
		{Bytes(999), "999 B"},
		{Bytes(999_600), "1 MB"},
		{Bytes(2 << 30), "2.15 GB"},
		{Bytes(math.MaxInt64), "9.22 EB"},
		{Duration(0), "0 s"},
		{Duration(240 * time.Microsecond), "0.24 ms"},
		{Duration(2100 * time.Microsecond), "2.10 ms"},
		{Duration(412 * time.Millisecond), "412 ms"},
		{Duration(1310 * time.Millisecond), "1.31 s"},
		{Duration(65 * time.Second), "65.0 s"},
		{Duration(192 * time.Second), "3 min 12 s"},
		{Duration(2*time.Hour + 5*time.Minute), "2 h 5 min"},
		{Whole(7), "7"},
		{Whole(1234567), "1,234,567"},
		{Whole(-1234), "-1,234"},
		{Printable("a\x1b[2J\u202eb"), `a\x1b[2J\u202eb`},
		{Printable("\"\\\xff\n"), "\"\\\ufffd\\n"},
		{Escape("a \"b\"\xff\n"), `a \"b\"\xff\n`},
		{BlankControls("a\x1b\nb"), "a  b"},
		{ValidUTF8("ä\xff\n"), "ä\\xff\n"},
		{FloatBytes(0.25), "0.25 B"},
		{Count(1, "key"), "1 key"},
		{Count(1200, "key"), "1200 keys"},
		{Several(1, "entry", "entries"), "1 entry"},
		{Several(1200, "entry", "entries"), "1,200 entries"},
		{ID(0xab), "ab"},
		{PaddedID(0xab), "00000000000000ab"},
		{Elapsed(192 * time.Second), "192.0 s"},
		{Delay(1500 * time.Microsecond), "2 ms"},
		{Delay(-1), "never"},
		{Milliseconds(240 * time.Microsecond), "0.24 ms"},
		{Stopwatch(65 * time.Second), "1:05"},
		{DaysOrHours(59 * time.Minute), "less than an hour"},
		{DaysOrHours(23 * time.Hour), "23 hours"},
		{DaysOrHours(47 * time.Hour), "1 day"},
		{LargestUnit(3599), "59 min"},
		{Percent(999, 1000), "99%"},
		{Percent(0, 0), "0%"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

func TestEtcdctlBytes(t *testing.T) {
	for bytes, want := range map[int64]string{
		0: "0 B", 9: "9 B", 10: "10 B", 999: "999 B", 1000: "1.0 kB", 1049: "1.0 kB", 1050: "1.1 kB", 9949: "9.9 kB",
		9950: "10 kB", 10500: "10 kB", 11500: "12 kB", 16384: "16 kB", 24576: "25 kB", 999449: "999 kB",
		999499: "1000 kB", 999999: "1000 kB", 1000000: "1.0 MB", 2147483648: "2.1 GB", 8589934592: "8.6 GB", 1 << 62: "4.6 EB",
	} {
		if got := EtcdctlBytes(bytes); got != want {
			t.Errorf("EtcdctlBytes(%d) = %s, want %s", bytes, got, want)
		}
	}
}
