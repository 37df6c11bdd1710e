package main

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/internal/local"
)

// inTheWay returns the first name that says that a folder has another use. What file systems, file servers, desktops and
// editors leave in any folder does not, nor does the temporary file of an interrupted first start.
func inTheWay(entries []fs.DirEntry) string {
	for _, e := range entries {
		if n := e.Name(); n != "lost+found" && n != layoutFile+local.TempSuffix && !strings.HasPrefix(n, ".") && !strings.HasSuffix(n, "~") {
			return n
		}
	}
	return ""
}

// ifCluster is for whoever lost the layout of a cluster, and would lose its data with an empty folder.
func ifCluster(name, dir string) string {
	if name != "n1" && !strings.HasPrefix(name, "n1.") {
		return ""
	}
	return fmt.Sprintf("; or, if it belongs to a local cluster, recreate %s as %s, using this cluster's member count and port",
		filepath.Join(dir, layoutFile), exampleLayout(dir))
}
