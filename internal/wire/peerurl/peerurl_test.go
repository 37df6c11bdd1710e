package peerurl

import "testing"

func TestComparison(t *testing.T) {
	for _, tc := range []struct {
		a, b              string
		equal, equivalent bool
	}{
		{"http://[fd00::0001]:2380", "http://[FD00::1]:2380", true, true},
		{"http://[::ffff:10.0.0.1]:2380", "http://10.0.0.1:2380", true, true},
		{"http://Host:02380", "http://host:2380", true, true},
		{"http://localhost:2380", "http://127.0.0.1:2380", false, true},
		{"http://127.0.0.1:2380", "http://localhost:2380", false, true},
		{"http://localhost:2380", "http://127.0.0.2:2380", false, false},
		{"http://localhost:2380", "http://127.0.0.1:2381", false, false},
		{"https://localhost:2380", "http://127.0.0.1:2380", false, false},
		{"http://a:2380", "http://b:2380", false, false},
		{"unix://a.sock", "unix://a.sock", true, true},
		{"unix://a.sock", "unix://A.sock", false, false},
	} {
		if equal, equivalent := Equal(tc.a, tc.b), Equivalent(t.Context(), tc.a, tc.b); equal != tc.equal || equivalent != tc.equivalent {
			t.Errorf("%s and %s: equal %v, equivalent %v", tc.a, tc.b, equal, equivalent)
		}
	}
}

func TestIndexPrefersEqualURLs(t *testing.T) {
	items := [][]string{{"http://localhost:1"}, {"http://127.0.0.1:1"}, {"http://localhost:2"}}
	for u, want := range map[string]int{"http://127.0.0.1:1": 1, "http://127.0.0.1:2": 2, "http://127.0.0.1:3": -1} {
		if got := Index(t.Context(), items, func(urls []string) []string { return urls }, []string{u}); got != want {
			t.Errorf("%s: index %d, want %d", u, got, want)
		}
	}
}

func TestHasAuthority(t *testing.T) {
	for authority, want := range map[string]bool{
		"[fd00::1]:2380": true, "[FD00::01]:2380": true, "fd00::1": true, "[fd00::1]:2381": false, "fd00::2": false, "": false,
	} {
		if got := HasAuthority("https://[fd00::1]:2380", authority); got != want {
			t.Errorf("%q: %v, want %v", authority, got, want)
		}
	}
}
