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
		Short: "Create or renew the certificate authority (CA)",
		Long: `Create the certificate authority (CA) that issues member and client certificates. The CA is valid for ten years.

An existing CA is never replaced. In the CA's last year, this command renews it with the same name and key. Before
that, it changes nothing.`,
		Example:           `  quorumctl cert init`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return exit.Errorf(exit.BadArgs, "cert init takes no arguments").
				Hint("to issue a member certificate afterwards: quorumctl cert member NAME HOST...")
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
		fmt.Fprintf(w, "%s already exists: CA %s, valid until %s. Nothing was changed.\n", made.CertFile, name, until)
	case made.Old != nil:
		fmt.Fprintf(w, "%s  CA certificate %s, renewed until %s\n\n", made.CertFile, name, until)
		fmt.Fprintf(w, "Copy this file to all members and clients that have the old one, and %s to the members. Issued "+
			"certificates stay valid.\n",
			f.CRLFile())
		return
	default:
		fmt.Fprintf(w, "%s  CA certificate %s, valid until %s; copy it to members and clients\n", made.CertFile, name, until)
		fmt.Fprintf(w, "%s  CA private key: it can issue certificates, so keep it secret and back it up\n", made.KeyFile)
		fmt.Fprintf(w, "%s  certificate revocation list (CRL), empty so far; copy it to members\n", f.CRLFile())
	}
	fmt.Fprintf(w, "\nNext, issue a certificate for each member, with the host names and addresses at which it is reached:\n  %s\n",
		command(f.Dir, "member", "NAME", "HOST..."))
}

func newMember(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member [options] <name> [<host>...]",
		Short: "Issue or renew a member certificate",
		Long: `Issue or renew the certificate of a member, for use on its client and peer ports. It is valid for one year.

List every host name and IP address at which clients and other members reach the member, as in --endpoints and
--initial-cluster but without ports. localhost is always included. To renew the certificate, omit the hosts. To add
or remove hosts, give the complete new list.`,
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
		fmt.Fprintf(w, "It is no longer valid for %s.\n", list(dropped))
	}
	if made.Old != nil {
		return
	}
	f := issue.Folder{Dir: dir}
	fmt.Fprintf(w, "Copy both files, %s and %s to the machine of %s. Start %[3]s with https:// URLs and these flags:\n",
		f.CAFile(), f.CRLFile(), name)
	for _, line := range flags {
		fmt.Fprintf(w, "  %s\n", line)
	}
	fmt.Fprintf(w, "Clients then need a certificate too: %s\n", command(dir, "client", "USER"))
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
		Short: "Issue or renew a client certificate",
		Long: `Issue or renew the client certificate of a user or a program. It is valid for one year, and cannot be used as a
server certificate.

If authentication is enabled, the certificate's common name (CN) is the user name.`,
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
				fmt.Fprintf(w, "To connect with both files and %s:\n", f.CAFile())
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
		fmt.Fprintf(w, "%s  certificate of %s, valid until %s\n", made.CertFile, of, until)
		fmt.Fprintf(w, "%s  private key: keep it secret\n\n", made.KeyFile)
	case made.NewKey:
		fmt.Fprintf(w, "%s  new certificate of %s, valid until %s\n", made.CertFile, of, until)
		fmt.Fprintf(w, "%s  new private key: keep it secret\n\n", made.KeyFile)
		fmt.Fprintf(w, "Replace both files on every machine that has the old ones.\n")
	default:
		fmt.Fprintf(w, "%s  renewed certificate of %s, valid until %s\n\n", made.CertFile, of, until)
		fmt.Fprintf(w, "Replace the certificate on every machine that has the old one. The private key is unchanged.\n")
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
		return f.WithCode(exit.BadArgs).Hint("a member name must not be ca or begin with client-")
	case errors.Is(err, issue.ErrNoCA):
		return f.Because("there is no CA in the directory %s", dir).Hint("create one first: %s", command(dir, "init")).
			Hint("if the CA is in another directory, specify that directory with --dir")
	case errors.Is(err, issue.ErrCAExpired):
		return f.Hint("renew it: %s", command(dir, "init"))
	case errors.Is(err, fs.ErrNotExist) && strings.Contains(err.Error(), "ca.key"):
		return f.Hint("signing requires the CA's private key; run the command on the machine that has it")
	case errors.Is(err, fs.ErrPermission):
		return f.Hint("run the command as the owner of the directory %s", dir)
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
