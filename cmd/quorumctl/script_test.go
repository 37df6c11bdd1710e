package main

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills/fakedrills"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
	drillreport "github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// TestScripts runs the command lines in testdata against the fake server and compares everything a script can see: the
// requests sent, standard output and error, and the exit code. `go test -run Script -rewrite` writes what is
// printed now into the files. With -etcdctl=/path/etcdctl, that program must send and print the same, unless
// the script says why not.
//
// The commands of a script:
//
//	run [as=NAME] [env=(NAME=value,...)] [differs=(why)] [interrupt]   executes the arguments on the first line; the lines that follow
//	                         are standard input: each after a |, or after a : when it has no line break. With interrupt,
//	                         SIGINT comes with the first output. With as, the program has that name, and etcdctl is not compared.
//	not-in-etcdctl           etcdctl lacks the commands of this script, and is not compared
//	fail method=M [code=C]   that method answers with this error text from now on; with no text, normally again
//	alarm [kind=(K,...)]     the server has these alarms
//	leader id=ID [after-removal]   that member leads, 0: nobody; or it does once another one was removed
//	silent [of=(ID,...)]     the server says that it has not heard these members for an hour and more; without any it says nothing of it
//	drills [verdict=V]       drills end with this verdict from now on; with text, they cannot be run, and this is why
//	member name=N [members=N] [removed] [refused] [nested]   makes the data directory $DIR/N of a member that was killed, in a cluster of three,
//	                         or was removed from it, or refused by a peer; with nested, in the layout below member/
//	write                    the lines name files to create: FILE TEXT
//	list name=N              shows the files below $DIR/N, three levels deep
//	hold name=N              a server runs on it, until the end of the script
//	snapshot name=N [auth] [rotten]   makes the snapshot file $DIR/N of an etcd with three keys and a lease; with authentication on, or
//	                         with a change that does not follow the one before
//	damage                   the lines name what is done to files: flip, zero or cut FILE OFFSET; remove FILE
//
// $DIR is a folder of the script; $SERVER is the fake server; nothing listens at $DEAD; $MUTE accepts connections and
// says nothing; $TLS and $MUTUAL are fake servers that speak TLS, the second with client certificates only; $CA, $CERT, $KEY
// and $OTHER are files for them.
func TestScripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if filepath.ToSlash(path) == lockScript {
			return
		}
		if *referenceEtcdctl != "" {
			t.Parallel() // etcdctl never exits in several cases, each of which takes 20 s
		}
		runScriptFile(t, path)
	})
}

// TestLockScript runs beside no other test, because lock takes every child of the process for a part of its job.
func TestLockScript(t *testing.T) { runScriptFile(t, lockScript) }

const lockScript = "testdata/lock"

func runScriptFile(t *testing.T, path string) {
	f, drills := fakeserver.Start(t), fakedrills.Drills{}
	places := map[string]string{"$SERVER": f.Address, "$DEAD": fakeserver.DeadAddress(t), "$MUTE": fakeserver.MuteAddress(t),
		"$DIR": t.TempDir()}
	secureServers(t, places)
	etcdctl := *referenceEtcdctl
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		switch d.Cmd {
		case "run":
			return runScript(t, f, drills, places, etcdctl, d)
		case "not-in-etcdctl":
			etcdctl = ""
			return ""
		case "fail":
			var method string
			var c codes.Code
			for _, arg := range d.CmdArgs {
				switch arg.Key {
				case "method":
					method = arg.Vals[0]
				case "code":
					if err := c.UnmarshalJSON([]byte(`"` + arg.Vals[0] + `"`)); err != nil {
						t.Fatal(err)
					}
				}
			}
			f.Fail(method, c, d.Input)
			return ""
		case "alarm":
			var alarms []pb.AlarmType
			for _, arg := range d.CmdArgs {
				for _, kind := range arg.Vals {
					alarms = append(alarms, pb.AlarmType(pb.AlarmType_value[kind]))
				}
			}
			f.Raise(alarms...)
			return ""
		case "leader":
			lead := f.Lead
			if d.HasArg("after-removal") {
				lead = f.HandOver
			}
			lead(hexID(t, d.CmdArgs[0].Vals[0]))
			return ""
		case "silent":
			if len(d.CmdArgs) == 0 {
				f.Hear(nil)
				return ""
			}
			var silent []apiext.SilentMember
			for i, id := range d.CmdArgs[0].Vals {
				silent = append(silent, apiext.SilentMember{ID: hexID(t, id), For: time.Hour + time.Duration(i)*time.Second, Longer: i == 0})
			}
			f.Hear(apiext.SilentTrailer(silent))
			return ""
		case "member", "hold":
			makeMember(t, d, places["$DIR"])
			return ""
		case "snapshot":
			leaveEtcds(t, filepath.Join(places["$DIR"], d.CmdArgs[0].Vals[0]), d.HasArg("auth"), d.HasArg("rotten"))
			return ""
		case "write":
			writeFiles(t, d, places["$DIR"])
			return ""
		case "list":
			return listFiles(t, filepath.Join(places["$DIR"], d.CmdArgs[0].Vals[0]))
		case "damage":
			damageFiles(t, d, places["$DIR"])
			return ""
		case "drills":
			drills = fakedrills.Drills{Refusal: d.Input}
			for _, arg := range d.CmdArgs {
				drills.Verdict = drillreport.Verdict(arg.Vals[0])
			}
			return ""
		}
		t.Fatalf("%s: no command %s", d.Pos, d.Cmd)
		return ""
	})
}

func hexID(t *testing.T, text string) uint64 {
	id, err := strconv.ParseUint(text, 16, 64)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func secureServers(t *testing.T, places map[string]string) {
	files, config := fakeserver.MakeCertificates(t)
	places["$CA"], places["$CERT"], places["$KEY"], places["$OTHER"] = files.CA, files.Cert, files.Key, files.OtherCA
	places["$TLS"] = fakeserver.Start(t, grpc.Creds(credentials.NewTLS(config))).Address
	config = config.Clone()
	config.ClientAuth = tls.RequireAndVerifyClientCert
	places["$MUTUAL"] = fakeserver.Start(t, grpc.Creds(credentials.NewTLS(config))).Address
}

func runScript(t *testing.T, f *fakeserver.Server, drills fakedrills.Drills, places map[string]string, etcdctl string,
	d *datadriven.TestData) string {
	line, rest, _ := strings.Cut(d.Input, "\n")
	var stdin string
	for text := range strings.Lines(rest) {
		switch text = strings.TrimSuffix(text, "\n"); text[:1] {
		case "|":
			stdin += text[1:] + "\n"
		case ":":
			stdin += text[1:]
		default:
			t.Fatalf("%s: a line of standard input begins with | or with a colon: %s", d.Pos, text)
		}
	}
	args, err := script.Words(line)
	if err != nil {
		t.Fatal(err)
	}
	var environ, differs []string
	var interrupt bool
	var as string
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "interrupt":
			interrupt = true
		case "as":
			as = arg.Vals[0]
		case "env":
			environ = slices.Clone(arg.Vals)
		case "differs":
			differs = arg.Vals
		}
	}
	for name, address := range places {
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], name, address)
		}
		for i := range environ {
			environ[i] = strings.ReplaceAll(environ[i], name, address)
		}
	}
	if as == "" && !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--endpoints") }) &&
		!slices.ContainsFunc(environ, func(e string) bool { return strings.Contains(e, "_ENDPOINTS=") }) {
		args = append([]string{"--endpoints", f.Address}, args...)
	}
	f.Take()
	before := f.Remember()
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(stdin), &stdout, &stderr, environ)
	a.Name, a.drills = as, drills.Engine(t, f.Note)
	if interrupt {
		interruptOnOutput(a)
	}
	code := a.run(args)
	got := transcript{f.Take(), stdout.String(), stderr.String(), code}.normal(places)
	if slices.Contains(args, "backup") && slices.Contains(args, "run") { // it polls until it is stopped
		got.requests = slices.Compact(got.requests)
	}
	if etcdctl != "" && as == "" {
		after := f.Remember()
		before()
		defer after()
		compareWith(t, etcdctl, f, places, d, args, stdin, environ, got, differs != nil, interrupt)
	}
	return got.String()
}

// compareWith runs etcdctl on the same command line.
func compareWith(t *testing.T, program string, f *fakeserver.Server, places map[string]string, d *datadriven.TestData,
	args []string, stdin string, environ []string, got transcript, differs, interrupt bool) {
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = environ, strings.NewReader(stdin), &stdout, &stderr
	if interrupt {
		cmd.Stdout = &firstWrite{w: &stdout, then: func() { cmd.Process.Signal(os.Interrupt) }}
	}
	timeout := time.AfterFunc(20*time.Second, func() { cmd.Process.Kill() })
	cmd.Run()
	timeout.Stop()
	want := transcript{f.Take(), stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}.normal(places)
	// In some builds of a program, protobuf's text format deliberately puts two spaces between fields.
	want.stdout = strings.ReplaceAll(want.stdout, "  alarm:", " alarm:")
	if slices.Contains(args, "make-mirror") { // etcdctl's mirror requests no progress notifications
		for i, request := range want.requests {
			if strings.HasPrefix(request, "Watch ") {
				want.requests[i] += " progress_notify:true"
			}
		}
	}
	for _, x := range []*transcript{&want, &got} {
		lines := strings.SplitAfter(x.stderr, "\n")
		lines = slices.DeleteFunc(lines, func(l string) bool { return !strings.HasPrefix(l, "Error:") })
		x.stderr = strings.ReplaceAll(strings.Join(lines, ""), "etcdctl", "quorumctl")
	}
	if same := got.String() == want.String(); same == differs {
		t.Errorf("%s: difference expected: %v\nquorumctl:\n%s\netcdctl:\n%s", d.Pos, differs, got, want)
	}
}

// transcript is what one run did.
type transcript struct {
	requests []string
	stdout   string
	stderr   string
	code     int
}

// moments are the forms of a time in what is printed, and in names of files.
var moments = regexp.MustCompile(`[0-9]{8}T[0-9]{6}Z|20[0-9]{2}-[0-9]{2}-[0-9]{2}[ T][0-9:]{8}((\.[0-9]+)?Z|\.[0-9]{3} UTC)?`)

// chainBytes is the size of a chain, whose last digits depend on how often `backup run` has polled.
var chainBytes = regexp.MustCompile(`("last_revision":[0-9]+,"bytes":[0-9]+)[0-9]{3}`)

var portInTable = regexp.MustCompile(`127\.0\.0\.1:[0-9]{5}`)

// normal replaces addresses, durations and times. A port becomes as long a word, because table columns are as wide.
func (x transcript) normal(places map[string]string) transcript {
	names := map[string]string{}
	for name, address := range places {
		names[address] = "127.0.0.1:" + strings.ToLower((name + "____")[1:6])
	}
	clean := func(s string) string {
		if took.MatchString(s) {
			s = layout.ReplaceAllString(took.ReplaceAllString(s, "TOOK"), "$1")
		}
		s = chainBytes.ReplaceAllString(moments.ReplaceAllString(s, "MOMENT"), "${1}xxx")
		for name, place := range places {
			if strings.HasPrefix(place, "/") && strings.Contains(s, place) {
				if strings.Contains(s, "│") { // a table, as wide as the name of the folder
					s = layout.ReplaceAllString(s, "$1")
				}
				s = strings.ReplaceAll(s, place, name)
			}
		}
		return portInTable.ReplaceAllStringFunc(s, func(a string) string {
			if n, ok := names[a]; ok {
				return n
			}
			return a
		})
	}
	x.stdout, x.stderr = clean(x.stdout), clean(x.stderr)
	slices.Sort(x.requests) // endpoint health asks all endpoints at once
	return x
}

func (x transcript) String() string {
	var b strings.Builder
	for _, r := range x.requests {
		fmt.Fprintln(&b, "->", r)
	}
	for _, part := range []struct{ mark, text string }{{"", x.stdout}, {"2> ", x.stderr}} {
		for line := range strings.Lines(part.text) {
			end := ""
			if !strings.HasSuffix(line, "\n") {
				line, end = line+"\n", "(no line break)\n"
			}
			if !isPlain(line) {
				line = fmt.Sprintf("%q\n", line)
			}
			b.WriteString(part.mark + line + end)
		}
	}
	fmt.Fprintf(&b, "exit code %d\n", x.code)
	return b.String()
}

// isPlain says whether a line can stand in a text file as it is.
func isPlain(line string) bool {
	return !strings.ContainsFunc(line, func(r rune) bool { return r < ' ' && r != '\n' || r == 0xfffd })
}
