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
		Short: "Revoke a certificate",
		Long: `Revoke a certificate, for example because its private key is compromised. The earlier certificates that it renewed
are revoked too.

The command adds them to the CA's certificate revocation list (CRL). Members reject them once they have the new CRL.
The next certificate that is issued for the same name gets a new private key.`,
		Example: `  quorumctl cert revoke tls/client-alice.crt`,
	}
	dir := folderFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(exit.BadArgs, "cert revoke takes one argument, a certificate file").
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
			return exit.Errorf(exit.Failure, "%s was issued by %s, not by the CA in the directory %s", args[0],
				issue.Name(cert.Issuer), *dir).Hint("specify the directory of the issuing CA with --dir")
		case errors.Is(err, issue.ErrItself):
			return exit.Errorf(exit.Failure, "%w", err).
				Hint("create a new CA in another directory, then issue all certificates again: quorumctl cert init --dir NEW")
		case err != nil:
			return explain(*dir, err)
		}
		return printer.Print(struct {
			CRLFile string `json:"crl_file"`
			Revoked int    `json:"revoked"`
		}{f.CRLFile(), added}, func(w io.Writer) {
			if added == 0 {
				fmt.Fprintf(w, "%s is already in the CRL %s\n", args[0], f.CRLFile())
				return
			}
			fmt.Fprintf(w, "%s  updated CRL, which now revokes %s\n\n", f.CRLFile(), counted(added, cert.Subject.CommonName))
			fmt.Fprintf(w, "Replace the old CRL with this file on every member, or run the Ansible playbook deploy.\n"+
				"Members enforce it only if they were started with these flags:\n")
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
		err = errors.New("the file contains no certificate")
	}
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%s: %w", name, err).Hint("to inspect the file: "+
			"quorumctl cert show %s", shellword.Quote(name))
	}
	return c.Certificates[0], nil
}

func counted(n int, name string) string {
	if n == 1 {
		return "the certificate of " + name
	}
	return fmt.Sprintf("%d certificates of %s", n, name)
}
