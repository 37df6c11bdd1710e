package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/quorumkv/quorumkv/internal/local"
)

// layout is the shape of a local cluster, kept in its folder as cluster.json. As long as the nodes are those that began the cluster, the
// file has their number. Once nodes have come or gone it lists them:
//
//	{"nodes":3,"port":2379}
//	{"nodes":[{"name":"n1","port":2379}, ..., {"name":"n4","port":32379,"removed":true}],"port":2379}
//
// The folder also has n1.yaml and so on; see local.Cluster.WriteFiles.
type layout struct {
	Port int // of the first node, for clients
	TLS  bool
	// Members are all nodes that there ever were, in the order in which they came. The name of a node is that of its data directory, and
	// is not used again.
	Members []localNode
	Changed bool // since the cluster began
}

// localNode is a node of a local cluster.
type localNode struct {
	Name    string `json:"name"`
	Port    int    `json:"port"` // for clients; its peers use the one above
	Removed bool   `json:"removed,omitempty"`
}

const (
	layoutFile = "cluster.json"
	portStride = 10_000
	// mostNodes is how many nodes a cluster may have.
	mostNodes = 5
)

// shape is what a user asks for.
type shape struct {
	Nodes, Port int
	TLS         bool
}

func (s shape) validate() error {
	if s.Nodes != 1 && s.Nodes != 3 && s.Nodes != mostNodes {
		return fmt.Errorf("--nodes %d: must be 1, 3 or 5, which tolerate zero, one or two failures", s.Nodes)
	}
	if highest := highestPort(s.Nodes); s.Port < 1 || s.Port > highest {
		why := ""
		if s.Nodes > 1 {
			why = fmt.Sprintf(", because the ports of member %d are %d higher", s.Nodes, portStride*(s.Nodes-1))
		}
		return fmt.Errorf("--port %d: must be between 1 and %d%s", s.Port, highest, why)
	}
	return nil
}

// highestPort is the highest one that the first of so many nodes may have.
func highestPort(nodes int) int { return 65_535 - 1 - portStride*(nodes-1) }

// founded is the layout of a cluster that so many nodes begin.
func founded(s shape) layout {
	l := layout{Port: s.Port, TLS: s.TLS}
	for i := range s.Nodes {
		l.Members = append(l.Members, localNode{Name: nodeName(i + 1), Port: s.Port + portStride*i})
	}
	return l
}

func nodeName(number int) string { return "n" + strconv.Itoa(number) }

// storedLayout is the form of cluster.json. Nodes is a number or a list.
type storedLayout struct {
	Nodes json.RawMessage `json:"nodes"`
	Port  int             `json:"port"`
	TLS   bool            `json:"tls,omitempty"`
}

func (l layout) encode() ([]byte, error) {
	var nodes any = len(l.Members)
	if l.Changed {
		nodes = l.Members
	}
	list, err := json.Marshal(nodes)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(storedLayout{list, l.Port, l.TLS})
	return append(text, '\n'), err
}

var errLayout = errors.New("invalid cluster layout")

func decodeLayout(text []byte) (layout, error) {
	var stored storedLayout
	if err := json.Unmarshal(text, &stored); err != nil {
		return layout{}, err
	}
	s := shape{Port: stored.Port, TLS: stored.TLS}
	if json.Unmarshal(stored.Nodes, &s.Nodes) == nil {
		return founded(s), s.validate()
	}
	l := layout{Port: stored.Port, TLS: stored.TLS, Changed: true}
	if err := json.Unmarshal(stored.Nodes, &l.Members); err != nil {
		return layout{}, err
	}
	names, ports := map[string]bool{}, map[int]bool{}
	for _, m := range l.Members {
		if !isNode.MatchString(m.Name) || names[m.Name] || !m.Removed && (ports[m.Port] || m.Port < 1 || m.Port >= 65_535) {
			return layout{}, errLayout
		}
		names[m.Name] = true
		ports[m.Port] = ports[m.Port] || !m.Removed
	}
	if len(l.present()) == 0 {
		return layout{}, errLayout
	}
	return l, nil
}

var isNode = regexp.MustCompile(`^n[1-9][0-9]*$`)

// present are the nodes that were not removed.
func (l layout) present() (here []localNode) {
	for _, m := range l.Members {
		if !m.Removed {
			here = append(here, m)
		}
	}
	return here
}

// chooseLayout returns the layout of the folder, or that of a new cluster when the folder is new, and how many nodes there are to be: 0 for
// as many as there are. What the user asked for explicitly, with flags that are given, must agree with the folder, but for that number.
func chooseLayout(dir string, want shape, given func(flag string) bool) (l layout, nodes int, err error) {
	data, err := os.ReadFile(filepath.Join(dir, layoutFile))
	if errors.Is(err, fs.ErrNotExist) {
		entries, err := os.ReadDir(dir)
		if name := inTheWay(entries); err == nil && name != "" {
			return l, 0, fmt.Errorf("--data-dir %s contains other files (%s): choose an empty or new directory%s",
				dir, name, ifCluster(name, dir))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return l, 0, fmt.Errorf("read --data-dir: %w", err)
		}
		return founded(want), want.Nodes, nil
	}
	if err != nil {
		return l, 0, fmt.Errorf("read --data-dir: %w", err)
	}
	have, err := decodeLayout(data)
	if err != nil {
		return l, 0, fmt.Errorf("%s is corrupt: recreate it as %s, using this cluster's member count and port",
			filepath.Join(dir, layoutFile), exampleLayout(dir))
	}
	if given("port") && want.Port != have.Port {
		return l, 0, fmt.Errorf("--port %d: the cluster in %s was created with port %d; omit --port or choose another --data-dir",
			want.Port, dir, have.Port)
	}
	if given("tls") && want.TLS != have.TLS {
		return l, 0, fmt.Errorf("--tls=%t: the cluster in %s was created with --tls=%t; omit --tls or choose another --data-dir",
			want.TLS, dir, have.TLS)
	}
	if !given("nodes") {
		return have, 0, nil
	}
	if highest := highestPort(want.Nodes); have.Port > highest {
		return l, 0, fmt.Errorf("--nodes %d: the cluster in %s was created with port %d, but this many members need a port of at most "+
			"%d, because each member's ports are %d higher than the previous member's; choose another --data-dir",
			want.Nodes, dir, have.Port, highest, portStride)
	}
	return have, want.Nodes, nil
}

// exampleLayout is for whoever has to write the layout of a folder again.
func exampleLayout(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "tls")); err == nil {
		return `{"nodes":3,"port":2379,"tls":true}`
	}
	return `{"nodes":3,"port":2379}`
}

// next is the node to add: with a name that neither the layout nor the folder has, and the first ports that no other node has. Where
// somebody else uses these, it has the nearest free ones.
func (l layout) next(dir string, free func(localNode) bool) localNode {
	m := localNode{Name: nodeName(1), Port: l.Port}
	for n := 2; l.has(func(other localNode) bool { return other.Name == m.Name }) || exists(filepath.Join(dir, m.Name)); n++ {
		m.Name = nodeName(n)
	}
	for l.has(func(other localNode) bool { return other.Port == m.Port && !other.Removed }) {
		m.Port += portStride
	}
	for near := m; near.Port < 65_535; near.Port += 2 {
		if free(near) {
			return near
		}
	}
	return m // its log says who is in the way
}

// free tells whether nobody listens on the ports of a node.
func free(n localNode) bool { return local.CheckPorts([]local.NodeConfig{n.config(nil)}) == nil }

func (l layout) has(wanted func(localNode) bool) bool { return slices.ContainsFunc(l.Members, wanted) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// remove notes that a node is no member any more.
func (l *layout) remove(name string) {
	l.Changed = true
	for i := range l.Members {
		l.Members[i].Removed = l.Members[i].Removed || l.Members[i].Name == name
	}
}

// add notes that a node is to be a member.
func (l *layout) add(m localNode) {
	l.Changed = true
	l.Members = append(l.Members, m)
}

func (m localNode) config(settings map[string]string) local.NodeConfig {
	return local.NodeConfig{Name: m.Name, ClientPort: m.Port, PeerPort: m.Port + 1, Settings: settings}
}

// nodes are the nodes that are there, each with its ports.
func (l layout) nodes(settings map[string]string) []local.NodeConfig {
	var nodes []local.NodeConfig
	for _, m := range l.present() {
		nodes = append(nodes, m.config(settings))
	}
	return nodes
}

// save writes the layout into the folder.
func (l layout) save(dir string) error {
	text, err := l.encode()
	if err != nil {
		return fmt.Errorf("encode %s: %w", layoutFile, err)
	}
	if err := local.ReplaceFile(filepath.Join(dir, layoutFile), text); err != nil {
		return fmt.Errorf("write to --data-dir: %w", err)
	}
	return nil
}

// writeFolder fills the folder with everything but the data, which the nodes make themselves.
func writeFolder(dir string, l layout, c *local.Cluster) error {
	if err := l.save(dir); err != nil {
		return err
	}
	if err := c.WriteFiles(); err != nil {
		return fmt.Errorf("write to --data-dir: %w", err)
	}
	return nil
}
