package cert

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

func newRevoke(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke [options] <file>",
		Short: "Revoke a certificate whose key others may have",
		Long: `Revoke a certificate, and those that it renewed, because others may have its key.

The authority signs a list (CRL) of all that was revoked. Members that have this list refuse them. The next certificate of the
same name gets a new key.`,
		Example: `  quorumctl cert revoke tls/client-alice.crt`,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(exit.BadArgs, "cert revoke takes one argument, the file of a certificate").
				Hint("for example: quorumctl cert revoke tls/client-alice.crt")
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		cert, err := readCertificate(args[0])
		if err != nil {
			return err
		}
		f := folder(*dir, now)
		added, err := f.Revoke(cert)
		switch {
		case errors.Is(err, issue.ErrForeign):
			return exit.Errorf(exit.Failure, "%s was signed by %s, not by the authority in the folder %s", args[0],
				issue.Name(cert.Issuer), *dir).Hint("name the folder of that authority with --dir")
		case errors.Is(err, issue.ErrItself):
			return exit.Errorf(exit.Failure, "%w", err).
				Hint("make another in a new folder, and then all certificates anew: quorumctl cert init --dir NEW")
		case err != nil:
			return explain(*dir, err)
		}
		return printer.Print(struct {
			CRLFile string `json:"crl_file"`
			Revoked int    `json:"revoked"`
		}{f.CRLFile(), added}, func(w io.Writer) {
			if added == 0 {
				fmt.Fprintf(w, "%s is on the list already: %s\n", args[0], f.CRLFile())
				return
			}
			fmt.Fprintf(w, "%s  lists what was revoked, now with %s\n\n", f.CRLFile(), counted(added, cert.Subject.CommonName))
			fmt.Fprintf(w, "Members refuse it once they have this file instead of the old one. They must have been started with these flags:\n")
			fmt.Fprintf(w, "  --client-crl-file %s --peer-crl-file %[1]s\n", shellword.Quote(f.CRLFile()))
		})
	}
	return cmd
}

func readCertificate(name string) (*x509.Certificate, error) {
	text, err := pemfile.Read(name)
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%w", err)
	}
	c, err := pemfile.Parse(text)
	if err == nil && len(c.Certificates) == 0 {
		err = errors.New("it has no certificate")
	}
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%s: %w", name, err).Hint("see what it is: quorumctl cert show %s", shellword.Quote(name))
	}
	return c.Certificates[0], nil
}

func counted(n int, name string) string {
	if n == 1 {
		return "the certificate of " + name
	}
	return fmt.Sprintf("%d certificates of %s", n, name)
}
