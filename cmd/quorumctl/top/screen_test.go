package top

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/mattn/go-runewidth"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// hostile would retitle a terminal, clear it, and turn the direction of text.
const hostile, tamed = "\x1b]0;x\a\u009b2J\u202e", `\x1b]0;x\a\u009b2J\u202e`

var denied = &connection.HTTPError{Code: http.StatusForbidden, Reason: "permission denied"}

// user sits at a screen of 80 by 12, whose member is a function. That returns an error, a stream, or what becomes JSON.
type user struct {
	t       *testing.T
	s       *screen
	m       *member
	changes chan func()
}

func asUser(t *testing.T, o options, can uiapi.Capabilities, answer func(ctx context.Context, path string, request []byte) any, act func(*user)) {
	synctest.Test(t, func(t *testing.T) {
		post := func(ctx context.Context, path string, request []byte, read func(io.Reader) error) error {
			switch a := answer(ctx, strings.TrimPrefix(path, uiapi.Path), request).(type) {
			case error:
				return a
			case io.Reader:
				return read(a)
			default:
				return read(bytes.NewReader(marshal(t, a)))
			}
		}
		u := &user{t: t, changes: make(chan func()), m: &member{
			endpoint: "n1:2379", limit: answerLimit,
			login: func(context.Context) (connection.Post, error) { return post, nil },
		}}
		u.s = newScreen(o, true, func(work task) context.CancelFunc {
			ctx, cancel := context.WithCancel(t.Context())
			go work(ctx, func(change func()) { send(ctx, u.changes, change) })
			return cancel
		})
		can.Inside = true
		u.s.hear(u.m, news{can: &can, picture: &uiapi.ClusterStatus{Health: uiapi.Health{Headline: "The cluster is " +
			"healthy"}}, hour: new(uiapi.Hour)})
		act(u)
	})
}

func marshal(t *testing.T, what any) []byte {
	data, err := json.Marshal(what)
	if err != nil {
		t.Error(err)
	}
	return data
}

// look returns the screen when all answers have come.
func (u *user) look() string {
	u.t.Helper()
	for {
		rows := u.s.draw(80, 12)
		for _, r := range rows {
			if strings.ContainsFunc(r.text, func(r rune) bool { return !unicode.IsPrint(r) }) {
				u.t.Fatalf("control characters are in %q", r.text)
			}
		}
		synctest.Wait()
		select {
		case change := <-u.changes:
			change()
		default:
			return rows.String()
		}
	}
}

func (u *user) press(typed ...key) *user {
	u.t.Helper()
	for _, text := range typed {
		keys, rest := splitKeys(string(text))
		if rest != "" {
			keys = append(keys, key(rest))
		}
		for _, k := range keys {
			u.look()
			if u.s.press(k) {
				u.t.Fatalf("%q ends top", k)
			}
		}
	}
	return u
}

// sees wants each text on the screen, and none that begins with an exclamation mark.
func (u *user) sees(texts ...string) {
	u.t.Helper()
	screen := u.look()
	for _, text := range texts {
		if text, not := strings.CutPrefix(text, "!"); strings.Contains(screen, text) == not {
			u.t.Fatalf("%q should be there: %v\n%s", text, !not, screen)
		}
	}
}

func TestOverview(t *testing.T) {
	asUser(t, options{}, uiapi.Capabilities{}, nil, func(u *user) {
		p := fmt.Sprintf(`{"headline":%s,"members":[{"name":"%s","answers":true,"version":"9.9"}],"events":[%s{"text":"the oldest"}]}`,
			marshal(t, hostile), strings.Repeat("n", 50), strings.Repeat(`{"text":"event"},`, 9))
		if err := u.s.take("picture", []byte(p)); err != nil {
			t.Fatal(err)
		}
		u.sees("[1 Overview]", tamed, "q quit", "!the oldest", "1-10/20", "\nnnn")
		u.press(keyRight).sees("!\nMEMBER", "\nThere is no leader")
		u.press(keyEnd).sees("the oldest", "11-20/20")
		u.press(keyBackTab).sees("[4 Drills]")
		u.press(keyTab).sees("[1 Overview]", "the oldest")

		u.s.lose(u.m, errors.New("it is gone"))
		u.sees("n1:2379 is unreachable: it is gone", "event")
		for height := 1; height < 6; height++ {
			if rows := u.s.draw(height, height); len(rows) != height {
				t.Errorf("%d rows on a screen of %d", len(rows), height)
			}
		}
		u.s.lose(u.m, &connection.HTTPError{Code: http.StatusUnauthorized, Reason: "no such user", Login: true})
		u.sees("--user", "!event")
		if !u.s.press("q") || !u.s.press(keyInterrupt) {
			t.Error("it does not end")
		}
	})
}

func TestClientsInTheStream(t *testing.T) {
	var stream context.Context
	asUser(t, options{view: ofClients}, uiapi.Capabilities{Clients: true}, func(ctx context.Context, path string, request []byte) any {
		if path != "stream" || string(request) != `{"clients":true}` {
			t.Errorf("%s is asked for %s", path, request)
		}
		stream = ctx
		rest, open := io.Pipe()
		context.AfterFunc(ctx, func() { open.Close() })
		return io.MultiReader(strings.NewReader("event: clients\ndata: "+
			`{"watches":[{"user":`+string(marshal(t, hostile))+`}],"leases":null,"problems":{"leases":"no leader"}}`+"\n\n"), rest)
	}, func(u *user) {
		u.sees("second: permission denied", "elections: unavailable: no leader", tamed)
		time.Sleep(silenceLimit + time.Millisecond) // of the test's clock
		u.sees("timed out waiting for an update")
		time.Sleep(retryAfter)
		u.sees(tamed)
		if u.press("1"); stream.Err() == nil {
			t.Error("the member goes on gathering what nobody looks at")
		}
	})
}

// object is a JSON object of a fake member.
type object = map[string]any

func TestEndedTokenIsRenewed(t *testing.T) {
	logins, valid := 0, 1
	m := &member{limit: time.Minute, login: func(context.Context) (connection.Post, error) {
		logins++
		token := logins
		return func(_ context.Context, _ string, _ []byte, read func(io.Reader) error) error {
			if token != valid {
				return &connection.HTTPError{Code: http.StatusUnauthorized, Login: true}
			}
			return read(strings.NewReader("{}"))
		}, nil
	}}
	for _, valid = range []int{1, 1, 2, 2} {
		if err := m.ask(t.Context(), "keys", nil, new(any)); err != nil || logins != valid {
			t.Fatalf("%d logins for token %d: %v", logins, valid, err)
		}
	}
}

func TestSplitKeys(t *testing.T) {
	for typed, want := range map[string][]key{ // the last is the rest
		"q\x1b[A\x1bOB\x1b[4~\n": {"q", keyUp, keyDown, keyEnd, keyEnter, ""},
		"\x1b[1;5A漢\xe6\xbc":     {"\x1b[1;5A", "漢", "\xe6\xbc"},
		"\x1b\x1b[6":             {keyEscape, "\x1b[6"},
		"j\x1b":                  {"j", "\x1b"},
	} {
		if keys, rest := splitKeys(typed); !slices.Equal(append(keys, key(rest)), want) {
			t.Errorf("%q is %q and %q", typed, keys, rest)
		}
	}
}

func TestWideCharacters(t *testing.T) {
	text := "a" + strings.Repeat("漢😀", 9)
	var s sheet
	s.quote(plain, text)
	rows := s.wrapped(10)
	for _, r := range rows {
		if runewidth.StringWidth(r.text) > 10 {
			t.Errorf("%q is too wide", r.text)
		}
	}
	if got := strings.ReplaceAll(rows.String(), "\n", ""); got != text {
		t.Errorf("wrapped, it is %q", got)
	}
	s = nil
	s.table([][]string{{"漢字", "1"}, {"abc", "2"}}, "K", "V")
	if want := "K      V\n漢字   1\nabc    2\n\n"; s.String() != want {
		t.Errorf("the table is\n%s", s)
	}
}
