package env

import "golang.org/x/sys/unix"

func (f *osFS) InMemory(dir string) bool {
	st, err := f.statfs(dir)
	return err == nil && st.Type == unix.TMPFS_MAGIC
}
