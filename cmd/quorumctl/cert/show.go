package cert

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// largestFile is more than the files of all authorities that a machine trusts have.
const largestFile = 1 << 20

func newShow(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show [options] [<file>...]",
		Short: "Inspect certificates, keys and CRLs, and check that they match",
		Long: `Inspect certificates, private keys, certificate revocation lists (CRLs) and certificate requests. For a certificate,
the command shows the name, the hosts, the validity period, the private key and the issuing CA.

Keys and CAs are looked up in the given files and in the other files of their directories. If several files are
given, the command also reports the ones that do not match the others. A directory argument means all files in it;
without arguments, the command reads --dir. It accepts files created by any tool, and changes nothing.

The exit code is 1 if a problem is found.`,
		Example: `  quorumctl cert show
  quorumctl cert show tls/n1.crt tls/n1.key tls/ca.crt`,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		s := survey{now: now(), compare: len(args) > 1}
		if len(args) == 0 {
			args = []string{*dir}
		}
		files, err := expand(args)
		if err != nil {
			return explainMissing(*dir, err)
		}
		if len(files) == 0 {
			return exit.Errorf(exit.Failure, "there are no files to check in %s", list(args)).Hint("specify files or another directory")
		}
		s.read(files)
		entries := s.describe()
		if err := printer.Print(entries, func(w io.Writer) { writeEntries(w, entries) }); err != nil {
			return err
		}
		if slices.ContainsFunc(entries, func(e entry) bool { return len(e.Problems) > 0 }) {
			return &exit.Error{Code: exit.Failure}
		}
		return nil
	}
	return cmd
}

// expand puts the files of a folder in its place.
func expand(names []string) ([]string, error) {
	var files []string
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files = append(files, name)
			continue
		}
		inside, err := filesIn(name)
		if err != nil {
			return nil, err
		}
		files = append(files, inside...)
	}
	return files, nil
}

func explainMissing(dir string, err error) error {
	if missing := new(fs.PathError); errors.As(err, &missing) && missing.Path == dir && errors.Is(err, fs.ErrNotExist) {
		return exit.Errorf(exit.Failure, "the directory %s does not exist", dir).
			Hint("specify files or another directory; to create certificates, start with %s", command(dir, "init"))
	}
	return exit.Errorf(exit.Failure, "%w", err)
}

// filesIn returns the files of a folder that may be of interest.
func filesIn(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		// Kubernetes mounts files as symbolic links.
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() <= largestFile && e.Name()[0] != '.' {
			names = append(names, path)
		}
	}
	return names, nil
}

// survey is what one command looks at.
type survey struct {
	now     time.Time
	compare bool // the user named several files, so they should fit together
	files   []file
}

type file struct {
	name  string
	named bool
	pemfile.Content
	err error
}

// read opens the named files, and those beside them.
func (s *survey) read(names []string) {
	known := map[string]bool{}
	add := func(name string, named bool) {
		path := filepath.Clean(name)
		if known[path] {
			return
		}
		known[path] = true
		if c, err := pemfile.Open(name); err == nil || named {
			s.files = append(s.files, file{name, named, c, err})
		}
	}
	for _, name := range names {
		add(name, true)
	}
	for _, name := range names {
		beside, err := filesIn(filepath.Dir(name))
		if err != nil {
			continue // the named file has an error that says more
		}
		for _, b := range beside {
			add(b, false)
		}
	}
}

// entry is one certificate, key, list or request.
type entry struct {
	File      string     `json:"file"`
	Kind      string     `json:"kind"`
	Name      string     `json:"name,omitempty"`
	Hosts     []string   `json:"hosts,omitempty"`
	NotBefore *time.Time `json:"not_before,omitempty"`
	NotAfter  *time.Time `json:"not_after,omitempty"`
	SignedBy  string     `json:"signed_by,omitempty"`
	CAFile    string     `json:"ca_file,omitempty"`
	KeyFile   string     `json:"key_file,omitempty"`
	CertFile  string     `json:"cert_file,omitempty"` // of a key
	Revoked   []string   `json:"revoked,omitempty"`   // numbers
	Problems  []string   `json:"problems,omitempty"`
}

func writeEntries(w io.Writer, entries []entry) {
	for i, e := range entries {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%s: %s\n", e.File, e.Kind)
		line := func(what, text string) {
			if text != "" {
				fmt.Fprintf(w, "  %-11s %s\n", what, text)
			}
		}
		line("name", e.Name)
		line("hosts", list(e.Hosts))
		if e.NotAfter != nil {
			line("valid", fmt.Sprintf("%s to %s", day(*e.NotBefore), day(*e.NotAfter)))
		}
		line("signed by", inFile(e.SignedBy, e.CAFile))
		line("key", e.KeyFile)
		line("belongs to", e.CertFile)
		line("revoked", list(e.Revoked))
		for _, p := range e.Problems {
			line("WRONG", p)
		}
	}
}

func inFile(name, file string) string {
	if name != "" && file != "" {
		return name + ", in " + file
	}
	return name
}

// describeError says what to do with a file that cannot be read.
func describeError(name string, err error) string {
	quoted := shellword.Quote(name)
	switch {
	case errors.Is(err, pemfile.ErrLocked):
		return fmt.Sprintf("%v; servers need an unencrypted key: openssl pkey -in %s -out NEW", err, quoted)
	case errors.Is(err, pemfile.ErrArchive):
		return fmt.Sprintf("%v; convert it to PEM: openssl pkcs12 -in %s -nodes -out NEW", err, quoted)
	}
	return err.Error()
}
