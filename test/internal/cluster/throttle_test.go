package cluster

import "testing"

func TestParseWritten(t *testing.T) {
	for text, want := range map[string]int64{
		"8:16 Write 1\n8:1 Read 2\n8:1 Write 4096\n8:1 Total 4098\nTotal 4099\n": 4096,
		"8:16 rbytes=0 wbytes=1\n8:1 rbytes=2 wbytes=8192 rios=1 wios=2\n":       8192,
		"Total 0\n": 0,
	} {
		if got, err := parseWritten(text, "8:1"); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
}

func TestThrottleSettingsOfV2(t *testing.T) {
	c := &Throttles{findCgroup("0::/a\n", throttleV1, throttleV2), "8:0", DiskLimits{IOPS: 3, BytesPerSecond: 5}}
	if got, want := c.settings()["io.max"], "8:0 riops=3 wiops=3 rbps=5 wbps=5"; got != want {
		t.Errorf("io.max is %q, want %q", got, want)
	}
}
