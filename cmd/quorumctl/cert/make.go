package cert

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

func newInit(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init [options]",
		Short: "Make the authority that signs all other certificates",
		Long: `Make the authority (CA) that signs all other certificates. It is valid for ten years.

An authority that is there is never replaced: in its last year this command renews it, with the same name and key, and before
that it changes nothing.`,
		Example:           `  quorumctl cert init`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return exit.Errorf(exit.BadArgs, "cert init takes no arguments").
				Hint("a member's certificate comes after it: quorumctl cert member NAME HOST...")
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		f := folder(*dir, now)
		made, err := f.Init()
		if err != nil {
			return explain(*dir, err)
		}
		return printer.Print(newReport(made, nil), func(w io.Writer) { writeAuthority(w, f, made) })
	}
	return cmd
}

func writeAuthority(w io.Writer, f issue.Folder, made issue.Issued) {
	name, until := made.Cert.Subject.CommonName, day(made.Cert.NotAfter)
	switch {
	case made.Old == made.Cert:
		fmt.Fprintf(w, "%s is there already: authority %s, until %s. Nothing was changed.\n", made.CertFile, name, until)
	case made.Old != nil:
		fmt.Fprintf(w, "%s  authority %s, renewed until %s\n\n", made.CertFile, name, until)
		fmt.Fprintf(w, "Give this file to everybody who has the old one, and %s to the members. What it signed stays valid.\n",
			f.CRLFile())
		return
	default:
		fmt.Fprintf(w, "%s  authority %s, until %s; members and clients get a copy\n", made.CertFile, name, until)
		fmt.Fprintf(w, "%s  its key: who has it can make certificates, so keep it secret, and keep a backup\n", made.KeyFile)
		fmt.Fprintf(w, "%s  lists what it revoked, nothing so far; members get a copy\n", f.CRLFile())
	}
	fmt.Fprintf(w, "\nNext, for each member, with the names and addresses at which others reach it:\n  %s\n",
		command(f.Dir, "member", "NAME", "HOST..."))
}

func newMember(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member [options] <name> [<host>...]",
		Short: "Make or renew the certificate of a member",
		Long: `Make or renew the certificate of a member. It is valid for a year.

Name every host name and address at which clients and other members reach the member, as in --endpoints and --initial-cluster
but without ports. localhost is always there. To renew the certificate, leave the hosts out. To add or drop some, name all
that it is to have.`,
		Example: `  quorumctl cert member n1 10.0.0.1 n1.example.org
  quorumctl cert member n1`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || args[0] == "" {
			return exit.Errorf(exit.BadArgs, "cert member needs the name of a member").
				Hint("for example: quorumctl cert member n1 10.0.0.1 n1.example.org")
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		f := folder(*dir, now)
		made, err := f.Member(args[0], args[1:])
		if err != nil {
			return explain(*dir, err, args...)
		}
		flags := memberFlags(f, made)
		return printer.Print(newReport(made, flags), func(w io.Writer) { writeMember(w, *dir, args[0], made, flags) })
	}
	return cmd
}

// memberFlags has a line for clients and one for the other members.
func memberFlags(f issue.Folder, made issue.Issued) []string {
	cert, key, ca := shellword.Quote(made.CertFile), shellword.Quote(made.KeyFile), shellword.Quote(f.CAFile())
	crl := shellword.Quote(f.CRLFile())
	return []string{
		fmt.Sprintf("--cert-file %s --key-file %s --trusted-ca-file %s --client-cert-auth --client-crl-file %s", cert, key, ca, crl),
		fmt.Sprintf("--peer-cert-file %s --peer-key-file %s --peer-trusted-ca-file %s --peer-client-cert-auth --peer-crl-file %s",
			cert, key, ca, crl),
	}
}

func writeMember(w io.Writer, dir, name string, made issue.Issued, flags []string) {
	writeFiles(w, made, "member "+name+", for "+list(issue.Hosts(made.Cert)))
	if dropped := droppedHosts(made); len(dropped) > 0 {
		fmt.Fprintf(w, "It is no longer for %s.\n", list(dropped))
	}
	if made.Old != nil {
		return
	}
	f := issue.Folder{Dir: dir}
	fmt.Fprintf(w, "Copy both files, %s and %s to the machine of %s. Start %[3]s with https:// in its URLs, and with\n",
		f.CAFile(), f.CRLFile(), name)
	for _, line := range flags {
		fmt.Fprintf(w, "  %s\n", line)
	}
	fmt.Fprintf(w, "Clients then need a certificate, too: %s\n", command(dir, "client", "USER"))
}

func droppedHosts(made issue.Issued) []string {
	if made.Old == nil {
		return nil
	}
	var dropped []string
	for _, host := range issue.Hosts(made.Old) {
		if made.Cert.VerifyHostname(host) != nil {
			dropped = append(dropped, host)
		}
	}
	return dropped
}

func newClient(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "client [options] <user>",
		Short: "Make or renew the certificate with which a user connects",
		Long: `Make or renew the certificate with which a user or a program connects. It is valid for a year.

Members cannot serve with it. Where users have permissions, its name is the user.`,
		Example:           `  quorumctl cert client alice`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return exit.Errorf(exit.BadArgs, "cert client takes one argument, the name of a user").
				Hint("for example: quorumctl cert client alice")
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		f := folder(*dir, now)
		made, err := f.Client(args[0])
		if err != nil {
			return explain(*dir, err)
		}
		flags := fmt.Sprintf("--cacert %s --cert %s --key %s", shellword.Quote(f.CAFile()), shellword.Quote(made.CertFile),
			shellword.Quote(made.KeyFile))
		return printer.Print(newReport(made, []string{flags}), func(w io.Writer) {
			writeFiles(w, made, "user "+args[0])
			if made.Old == nil {
				fmt.Fprintf(w, "Who has both files and %s connects so:\n", f.CAFile())
				fmt.Fprintf(w, "  quorumctl --endpoints https://HOST:2379 %s get KEY\n", flags)
			}
		})
	}
	return cmd
}

// writeFiles says what is new, and who has to get it.
func writeFiles(w io.Writer, made issue.Issued, of string) {
	until := day(made.Cert.NotAfter)
	switch {
	case made.Old == nil:
		fmt.Fprintf(w, "%s  certificate of %s, until %s\n", made.CertFile, of, until)
		fmt.Fprintf(w, "%s  its key: keep it secret\n\n", made.KeyFile)
	case made.NewKey:
		fmt.Fprintf(w, "%s  new certificate of %s, until %s\n", made.CertFile, of, until)
		fmt.Fprintf(w, "%s  its new key: keep it secret\n\n", made.KeyFile)
		fmt.Fprintf(w, "Replace both files wherever the old ones are.\n")
	default:
		fmt.Fprintf(w, "%s  renewed certificate of %s, until %s\n\n", made.CertFile, of, until)
		fmt.Fprintf(w, "Replace the file wherever the old one is. The key stays the same.\n")
	}
}

// report is what JSON has of a certificate that was made.
type report struct {
	CertFile string    `json:"cert_file"`
	KeyFile  string    `json:"key_file"`
	Name     string    `json:"name"`
	Hosts    []string  `json:"hosts,omitempty"`
	NotAfter time.Time `json:"not_after"`
	Renewed  bool      `json:"renewed"`
	Flags    []string  `json:"flags,omitempty"`
}

func newReport(made issue.Issued, flags []string) report {
	return report{made.CertFile, made.KeyFile, made.Cert.Subject.CommonName, issue.Hosts(made.Cert), made.Cert.NotAfter,
		made.Old != nil && made.Old != made.Cert, flags}
}

// explain says what to do about an error of package issue. words are the arguments of `cert member`.
func explain(dir string, err error, words ...string) error {
	f := exit.Errorf(exit.Failure, "%w", err)
	var host *issue.HostError
	switch {
	case errors.As(err, &host):
		return f.WithCode(exit.BadArgs).Hint("%s", host.Advice)
	case errors.Is(err, issue.ErrNoHosts):
		return f.WithCode(exit.BadArgs).Hint("for example: %s", command(dir, "member", words[0], "10.0.0.1", "n1.example.org"))
	case errors.Is(err, issue.ErrName):
		return f.WithCode(exit.BadArgs).Hint("members may not be called ca, nor have names that begin with client-")
	case errors.Is(err, issue.ErrNoCA):
		return f.Because("there is no authority in the folder %s yet", dir).Hint("make it first: %s", command(dir, "init")).
			Hint("if it is in another folder, name that with --dir")
	case errors.Is(err, issue.ErrCAExpired):
		return f.Hint("renew it: %s", command(dir, "init"))
	case errors.Is(err, fs.ErrNotExist) && strings.Contains(err.Error(), "ca.key"):
		return f.Hint("that is the key of the authority, without which nothing can be signed: run this where it is")
	case errors.Is(err, fs.ErrPermission):
		return f.Hint("run it as the user to whom the folder %s belongs", dir)
	}
	return f
}

// list joins words as a sentence does.
func list(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
