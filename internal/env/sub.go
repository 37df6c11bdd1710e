package env

import "path"

// Sub returns the part of files that is below dir.
func Sub(files FS, dir string) FS {
	if dir == "" {
		return files
	}
	return subFS{files, dir}
}

type subFS struct {
	parent FS
	dir    string
}

func (s subFS) in(name string) string { return path.Join(s.dir, name) }

func (s subFS) Open(name string) (File, error)       { return s.parent.Open(s.in(name)) }
func (s subFS) OpenDirect(name string) (File, error) { return s.parent.OpenDirect(s.in(name)) }
func (s subFS) Create(name string, size int64) (File, error) {
	return s.parent.Create(s.in(name), size)
}
func (s subFS) Reserve(name string, size int64) error { return s.parent.Reserve(s.in(name), size) }
func (s subFS) Rename(oldName, newName string) error {
	return s.parent.Rename(s.in(oldName), s.in(newName))
}
func (s subFS) Remove(name string) error            { return s.parent.Remove(s.in(name)) }
func (s subFS) List(dir string) ([]string, error)   { return s.parent.List(s.in(dir)) }
func (s subFS) MkdirAll(dir string) error           { return s.parent.MkdirAll(s.in(dir)) }
func (s subFS) SyncDir(dir string) error            { return s.parent.SyncDir(s.in(dir)) }
func (s subFS) Free(dir string) (uint64, error)     { return s.parent.Free(s.in(dir)) }
func (s subFS) InMemory(dir string) bool            { return s.parent.InMemory(s.in(dir)) }
func (s subFS) Capacity(dir string) (uint64, error) { return s.parent.Capacity(s.in(dir)) }
func (s subFS) MapPath(name string) string          { return s.parent.MapPath(s.in(name)) }

func (s subFS) Truncate(name string, size int64) error { return s.parent.Truncate(s.in(name), size) }
