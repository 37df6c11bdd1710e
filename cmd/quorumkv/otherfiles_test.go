package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFolderOfACluster(t *testing.T) {
	for _, tc := range []struct {
		files []string
		want  string // in the refusal, empty if the folder is taken
	}{
		{nil, ""},
		{[]string{"cluster.json.tmp"}, ""},
		{[]string{"lost+found", ".snapshot", ".Trash-1000", ".DS_Store", ".notes.swp", "notes~"}, ""},
		{[]string{"lost+found", "thesis.tex"}, "contains other files (thesis.tex): choose an empty or new directory"},
		{[]string{"n1.yaml", "n2.yaml"}, `recreate DIR/cluster.json as {"nodes":3,"port":2379}`},
		{[]string{"n1.yaml", "tls"}, `recreate DIR/cluster.json as {"nodes":3,"port":2379,"tls":true}`},
	} {
		dir := t.TempDir()
		for _, name := range tc.files {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		wish := shape{Nodes: 3, Port: 2379}
		got, count, err := chooseLayout(dir, wish, func(string) bool { return false })
		if tc.want == "" {
			if err != nil || len(got.Members) != 3 || count != 3 {
				t.Errorf("%v: %v, %v", tc.files, got, err)
			}
		} else if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), dir, "DIR"), tc.want) {
			t.Errorf("%v: %v, want %s", tc.files, err, tc.want)
		}
	}
}
