package output

import "fmt"

// FileHashes prints the result of `etcdutl hashkv`.
type FileHashes interface {
	FileHash(FileHash) error
}

// FileHash is the hash of the key history in a file. The JSON names are etcdutl's.
type FileHash struct {
	Hash            uint32 `json:"hash"`
	HashRevision    int64  `json:"hashRevision"`
	CompactRevision int64  `json:"compactRevision"`
}

// NewFileHashes returns a printer for every format except protobuf.
func NewFileHashes(c Config) (FileHashes, error) {
	return pick(c, map[string]FileHashes{"fields": fields{c}, "json": jsonFormat{c}, "simple": simple{c}, "table": table{c}})
}

func (h FileHash) rows() [][]string {
	return [][]string{{fmt.Sprint(h.Hash), fmt.Sprint(h.HashRevision), fmt.Sprint(h.CompactRevision)}}
}

func (j jsonFormat) FileHash(h FileHash) error { return j.line(h) }
func (s simple) FileHash(h FileHash) error     { return s.columns(h.rows()) }

func (t table) FileHash(h FileHash) error {
	return t.draw([]string{"hash", "hash revision", "compact revision"}, h.rows())
}

func (f fields) FileHash(h FileHash) error {
	_, err := fmt.Fprintf(f.c.Out, "\"Hash\" : %d\n\"Hash revision\" : %d\n\"Compact revision\" : %d\n",
		h.Hash, h.HashRevision, h.CompactRevision)
	return err
}
