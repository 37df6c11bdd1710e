package main

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

func TestMain(m *testing.M) {
	runJobIfChild()
	runProbesIfChild()
	m.Run()
}

func TestParse(t *testing.T) {
	o, err := parse([]string{"-rows=put-1,restart", "-rounds=7", "-duration=9s"})
	if err != nil || !slices.Equal(o.rows, []string{"put-1", "restart"}) || o.size.rounds != 7 || o.size.duration != 9*time.Second {
		t.Errorf("%+v, %v", o, err)
	}
	if o, err = parse([]string{"-quick"}); err != nil || !slices.Equal(o.rows, quickRows) || o.size.rounds != 3 {
		t.Errorf("quick: %+v, %v", o, err)
	}
	o, err = parse([]string{"-document=x", "-results=y", "-resume"})
	if err != nil || o.document != "x" || !slices.Equal(o.rows, publishedRows()) || o.size != publishedSize() || len(o.systems) != 2 {
		t.Errorf("published rows: %+v, %v", o, err)
	}
	for _, arg := range []string{"-all", "-rows=put-1", "-quick", "-everyday", "-rounds=1", "-duration=1s", "-large=9", "-profile-duration=2m"} {
		if o, err = parse([]string{"-document=x", arg}); err != nil || o.document != "" {
			t.Errorf("%s: the report goes to %q, %v", arg, o.document, err)
		}
	}
	if o, err = parse([]string{"-all"}); err != nil || !slices.Equal(o.rows, rowNames()) || o.size != fullSize {
		t.Errorf("all: %+v, %v", o, err)
	}
	if o, err = parse([]string{"-isolation"}); err != nil || !slices.Equal(o.rows, namesOf(isolationRows)) {
		t.Errorf("isolation: %+v, %v", o, err)
	}
	o, err = parse([]string{"-rows=k8s", "-profile-duration=20m"})
	if err != nil || o.size.kubernetes.scaled() != kubeload.FiveThousandNodes {
		t.Errorf("one row at full size: %+v, %v", o, err)
	}
	if o, err = parse([]string{"-growth", "-rows=keys"}); err != nil || !slices.Equal(o.rows, []string{"keys"}) {
		t.Errorf("growth: %+v, %v", o, err)
	}
}

func TestParseRefuses(t *testing.T) {
	for _, args := range [][]string{
		{"-rows=get"}, {"-rows=put-1,"}, {"-rows=keys"}, {"-growth", "-rows=put-1"},
		{"-rounds=-1"}, {"-duration=-1s"}, {"-large=-1"},
		{"-systems=zookeeper"}, {"-systems=etcd", "-results=x"}, {"-systems=etcd", "-document=x"}, {"-systems=etcd", "-growth"},
		{"-profile-duration=0s"}, {"-capacity=0"}, {"-capacity=-1"}, {"-capacity=NaN"}, {"-capacity=2", "-members=1"}, {"-members=3"},
		{"-resume"}, {"put-1"}, {"-no-such-flag"},
	} {
		if _, err := parse(args); err == nil {
			t.Errorf("%q is accepted", args)
		}
	}
}

func TestGroups(t *testing.T) {
	all, err := groups([]string{"compaction", "put-1", "restart", "failover", "put-1"})
	var got [][]string
	for _, group := range all {
		var names []string
		for _, r := range group {
			names = append(names, r.name)
		}
		got = append(got, names)
	}
	want := [][]string{{"put-1"}, {"restart", "compaction"}, {"failover"}}
	if err != nil || !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("%v, %v, want %v", got, err, want)
	}
}
