package availability

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// The manual owns the list of the cells in which QuorumKV may be worse, so that no exception exists that operators cannot read.
const (
	exceptionsPage   = "../../../docs/compatibility.md"
	exceptionsHeader = "| Events | Clients | Outcomes | Reason |"
)

type exceptions map[cell]bool

func (e exceptions) covers(c cell) bool { return e[c] }

func readExceptions(t *testing.T) exceptions {
	page, err := os.ReadFile(exceptionsPage)
	testkit.Must(t, err)
	listed, err := parseExceptions(string(page))
	testkit.Must(t, err)
	return listed
}

// parseExceptions reads the table below exceptionsHeader. Its first three columns are lists of names, or "all" for the clients.
func parseExceptions(page string) (exceptions, error) {
	_, table, found := strings.Cut(page, exceptionsHeader+"\n|---|---|---|---|\n")
	if !found {
		return nil, fmt.Errorf("%s has no table with the header %q", exceptionsPage, exceptionsHeader)
	}
	listed := exceptions{}
	for line := range strings.Lines(table) {
		if !strings.HasPrefix(line, "|") {
			break
		}
		cells, err := parseException(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w, in the row: %s", exceptionsPage, err, line)
		}
		for _, c := range cells {
			listed[c] = true
		}
	}
	return listed, nil
}

func parseException(row string) (cells []cell, err error) {
	columns := strings.Split(strings.Trim(row, "|\n"), "|")
	if len(columns) != 4 || strings.TrimSpace(columns[3]) == "" {
		return nil, fmt.Errorf("want four columns, the last with a reason")
	}
	events, clients, outcomes := splitNames(columns[0]), splitNames(columns[1]), splitNames(columns[2])
	if slices.Equal(clients, []string{"all"}) {
		clients = nil
		for _, kind := range clientKinds {
			clients = append(clients, kind.name)
		}
	}
	for _, e := range clusterEvents {
		cells = append(cells, slices.DeleteFunc(allCells(e.name), func(c cell) bool {
			return !slices.Contains(events, c.event) || !slices.Contains(clients, c.client) || !slices.Contains(outcomes, outcomeNames[c.outcome])
		})...)
	}
	if len(cells) != len(events)*len(clients)*len(outcomes) {
		return nil, fmt.Errorf("an event, a client or an outcome is unknown or repeated")
	}
	return cells, nil
}

func splitNames(column string) (names []string) {
	for name := range strings.SplitSeq(column, ",") {
		names = append(names, strings.Trim(name, " `"))
	}
	return names
}

func TestManualListsKnownCells(t *testing.T) { readExceptions(t) }

func TestExceptionCoversOnlyItsCells(t *testing.T) {
	for row, want := range map[string]int{
		"| `restore` | `gateway` | failed requests | A reason |":                         1,
		"| `restore`, `first-start` | `gateway` | lost leases, no recovery | A reason |": 4,
		"| `restore` | all | ended watches | A reason |":                                 len(clientKinds),
		"| `restore` | `gateway` | failed requests | |":                                  0,
		"| `restore`, `typo` | `gateway` | failed requests | A reason |":                 0,
	} {
		listed, err := parseExceptions(exceptionsHeader + "\n|---|---|---|---|\n" + row + "\n\n| another | table |\n")
		if len(listed) != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %d cells and the error %v, want %d cells", row, len(listed), err, want)
		}
	}
}
