package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
)

// A password goes to the server and nowhere else: to no message and no log, whatever the server answers. The log of gRPC is that of the
// process, so each command runs in one of its own.
func TestPasswordsStaySecret(t *testing.T) {
	const secret = "xyzzy-42"
	if line := os.Getenv("QUORUMCTL_SECRET_TEST"); line != "" {
		os.Exit(newApp(os.Stdin, os.Stdout, os.Stderr, nil).run(strings.Split(line, " ")))
	}
	f := fakeserver.Start(t)
	dead := fakeserver.DeadAddress(t)
	f.Fail("UserChangePassword", codes.Unavailable, "etcdserver: no leader")
	for line, stdin := range map[string]string{
		"user add alice:" + secret:                                       "",
		"user add bob --new-user-password " + secret:                     "",
		"user add carol --new-user-password=" + secret:                   "",
		"user add dave":                                                  secret + "\n" + secret + "\n",
		"user add erin":                                                  secret + "\n" + secret + "x\n",
		"user add frank --interactive=false":                             secret,
		"user add grace " + secret:                                       "",
		"user passwd alice":                                              secret + "\n" + secret + "\n",
		"user add :" + secret:                                            "",
		"user list --user root:" + secret:                                "",
		"user list --user root --password " + secret:                     "",
		"user list --user root":                                          secret,
		"get a --endpoints http://root:" + secret + "@" + dead:           "",
		"endpoint health --endpoints http://root:" + secret + "@" + dead: "",
		"user list -p" + secret:                                          "",
		"user list -uroot:" + secret:                                     "",
		"get a --user root:" + secret + " --endpoints " + dead:           "",
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^TestPasswordsStaySecret$")
		all := "--debug --command-timeout 300ms --dial-timeout 300ms --endpoints " + f.Address + " " + line
		cmd.Env = append(os.Environ(), "QUORUMCTL_SECRET_TEST="+all)
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.CombinedOutput()
		if len(out) == 0 {
			t.Errorf("%s: no output, %v", line, err)
		}
		if strings.Contains(string(out), secret) {
			t.Errorf("%s prints the password:\n%s", line, out)
		}
	}
	if sent := strings.Join(f.Take(), "\n"); !strings.Contains(sent, secret) {
		t.Errorf("the server never got the password:\n%s", sent)
	}
}
