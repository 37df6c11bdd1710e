package work

import "testing"

func TestLateAlone(t *testing.T) {
	for name, tc := range map[string]struct {
		c    Comparison
		want bool
	}{
		"idle":                          {Comparison{LeaderReports: true}, false},
		"hung WAL":                      {Comparison{WAL: 2, WALHangs: true, LeaderReports: true}, true},
		"hung WAL, below the limit":     {Comparison{WAL: 1, WALHangs: true, LeaderReports: true}, false},
		"WAL as slow as before":         {Comparison{WAL: 2, LeaderReports: true}, false},
		"both WALs hang":                {Comparison{WAL: 7, WALHangs: true, LeaderReports: true, LeaderWAL: 2}, false},
		"hung WAL, silent leader":       {Comparison{WAL: 2, WALHangs: true, Sealing: true}, true},
		"hung seal, idle leader":        {Comparison{WAL: 9, WALHangs: true, Sealing: true, LeaderReports: true}, false},
		"hung seal, leader has written": {Comparison{WAL: 9, WALHangs: true, Sealing: true, LeaderReports: true, LeaderAhead: true}, true},
		"late apply":                    {Comparison{Apply: 6, LeaderReports: true}, true},
		"late apply, below the limit":   {Comparison{Apply: 5, LeaderReports: true}, false},
		"both apply late":               {Comparison{Apply: 7, LeaderReports: true, LeaderOldest: 2}, false},
		"late apply, silent leader":     {Comparison{Apply: 60}, false},
	} {
		tc.c.WALLimit, tc.c.ApplyLimit = 2, 6
		if got := tc.c.LateAlone(); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
