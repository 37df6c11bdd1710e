package program

import "github.com/spf13/cobra"

// calledElsewhere has the words of other stores' clients, and of etcdctl with etcd's API 2. Some look more like another command.
var calledElsewhere = map[string]string{
	"set": "put", "mk": "put", "delete": "del", "rm": "del", "ls": "get --prefix", "cluster-health": "endpoint health",
}

// meant returns the commands that a user may have meant by a name that no command below root has.
func meant(root *cobra.Command, name string) []string {
	if command, ok := calledElsewhere[name]; ok && root.Name() != Etcdutl {
		return []string{command}
	}
	var names, below []string
	for _, c := range root.Commands() {
		names = append(names, c.Name())
		for _, sub := range c.Commands() {
			if sub.Name() == name {
				below = append(below, c.Name()+" "+name)
			}
		}
	}
	if near := nearest(name, names); len(below) == 0 && near != "" {
		return []string{near}
	}
	return below
}
