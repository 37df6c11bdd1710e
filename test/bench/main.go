package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	size     size
	rows     []string
	systems  []string
	quick    bool
	growth   bool
	list     bool
	update   bool
	resume   bool
	results  string  // directory
	document string  // file
	profiles string  // directory
	traces   string  // directory
	capacity float64 // GB
	members  int     // of the capacity test
}

func main() {
	runJobIfChild()
	runProbesIfChild()
	o, err := parse(os.Args[1:])
	if err != nil {
		fmt.Fprintf(os.Stderr, "bench: %v\n", err)
		os.Exit(2)
	}
	debug.SetGCPercent(400) // there is memory to spare here, and no processor
	ctx, restore := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer restore()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // Ctrl-C also ends a tee behind this process, which must still clean up
	os.Exit(newHost(os.Stderr).run(func(h *host) {
		if o.traces != "" {
			if err := os.MkdirAll(o.traces, 0o777); err != nil {
				h.Fatalf("-traces: %v", err)
			}
		}
		switch {
		case o.list:
			for _, r := range rows {
				fmt.Printf("%-24s %s\n", r.name, r.what)
			}
		case o.capacity > 0:
			plan := capacityOf(o.capacity, o.members)
			plan.traces = o.traces
			testCapacity(ctx, h, os.Stdout, plan)
		case o.update && len(o.rows) == 0:
			if err := new(report).update(o.document); err != nil {
				h.Fatalf("%v", err)
			}
		case o.growth:
			measureGrowth(ctx, h, o)
		default:
			compare(ctx, h, o)
		}
	}))
}

func parse(args []string) (options, error) {
	o := options{}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.BoolVar(&o.list, "list", false, "print the names of the rows and what they are")
	names := flags.String("rows", "", "rows to measure, with commas between, for example put-1000,restart; default: the published rows")
	all := flags.Bool("all", false, "all rows at full size, in about 140 minutes")
	flags.BoolVar(&o.quick, "quick", false, "some rows with small settings, in about two minutes")
	flags.BoolVar(&o.growth, "growth", false, "measure how cost grows, and draw it, in place of the table")
	isolation := flags.Bool("isolation", false, "only the rows with heavy clients")
	cloud := flags.Bool("cloud", false, "only the rows with limited disks, bulk writers and resuming watches; needs root")
	everyday := flags.Bool("everyday", false, "only the rows with ordinary operations")
	secure := flags.Bool("secure", false, "with -everyday: use mTLS and authentication")
	systems := flags.String("systems", strings.Join(allSystems, ","), "systems to measure; ratios need all, profiles only one")
	rounds := flags.Int("rounds", 0, "measurements of each system (5; published rows, -quick and -growth: 3; long rows have fewer, unless -rows names them)")
	duration := flags.Duration("duration", 0, "length of one measurement (3s; -quick: 1.5s, -growth: 2s)")
	large := flags.Int("large", 0, "keys of large stores (1000000); a follower misses half as many writes")
	profile := flags.Duration("profile-duration", fullSize.kubernetes.duration,
		"length of the k8s rows (published rows: 1m); below 20m, the stored data and the compaction interval are scaled down")
	flags.Float64Var(&o.capacity, "capacity", 0, "run the capacity test with this many GB of values, instead of the benchmarks")
	flags.IntVar(&o.members, "members", 3, "members of the clusters of -everyday, or of the capacity test including the member that joins")
	flags.StringVar(&o.results, "results", "", "directory that keeps the measurements of each row, for -resume")
	flags.BoolVar(&o.resume, "resume", false, "take rows from -results that have the same programs and settings")
	flags.StringVar(&o.document, "document", "",
		"page that the published rows with default settings update, such as ../docs/benchmarks.md; data and charts go to benchmarks/ next to it")
	flags.BoolVar(&o.update, "update", false, "replace only -rows in -document, at the published size; without -rows, only regenerate its tables")
	flags.StringVar(&o.profiles, "profiles", "", "directory for profiles of QuorumKV, such as ../profiles; costs some speed")
	flags.StringVar(&o.traces, "traces", "", "directory for execution traces and logs of QuorumKV at each round's slowest request; costs CPU")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("argument %q: want flags only", flags.Arg(0))
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	published := false
	o.size, o.rows = fullSize, rowNames()
	switch {
	case o.update:
		o.size, o.rows, published = publishedSize(), nil, true
	case o.growth:
		o.size, o.rows = growthSize(), growthNames()
	case o.quick:
		o.size, o.rows = quickSize(), quickRows
	case *isolation:
		o.rows = namesOf(isolationRows)
	case *cloud:
		o.rows, o.size.kubernetes.duration = namesOf(slices.Concat(cloudRows, resumeRows)), time.Minute
	case *everyday:
		o.rows = namesOf(everydayRows)
	case !*all && *names == "":
		o.size, o.rows, published = publishedSize(), publishedRows(), true
	}
	if *secure && !*everyday || *everyday && o.members < 1 {
		return o, fmt.Errorf("-secure needs -everyday, and -everyday needs at least one member")
	}
	if *everyday && (*secure || o.members != 3) { // the kept results have the default variant
		o.size.everyday.members, o.size.everyday.secure, o.results = o.members, *secure, ""
	}
	if *names != "" {
		o.rows = strings.Split(*names, ",")
	}
	if _, err := groups(o.rows); err != nil && !o.growth {
		return o, err
	}
	o.systems = strings.Split(*systems, ",")
	for _, name := range o.systems {
		if !slices.Contains(allSystems, name) {
			return o, fmt.Errorf("-systems %q: want some of %s", *systems, strings.Join(allSystems, ","))
		}
	}
	if len(o.systems) < len(allSystems) && (o.document != "" || o.growth || o.results != "") {
		return o, fmt.Errorf("-systems %q: -document, -results and -growth need all of them", *systems)
	}
	if o.growth {
		for _, name := range o.rows {
			if !slices.Contains(growthNames(), name) {
				return o, fmt.Errorf("row %q: -growth has %s", name, strings.Join(growthNames(), ", "))
			}
		}
	}
	if published && !given["systems"] {
		o.systems = []string{quorumKV, etcd}
	}
	complete := published && *rounds == 0 && *duration == 0 && *large == 0 && !given["profile-duration"] && o.profiles == ""
	if o.growth {
		complete = !slices.ContainsFunc(growthNames(), func(name string) bool { return !slices.Contains(o.rows, name) })
	}
	if o.update {
		if err := checkUpdate(o, given); err != nil {
			return o, err
		}
	} else if o.quick || !complete {
		o.document = "" // benchmarks.md describes one set of sizes
	}
	if *rounds < 0 || *duration < 0 || *large < 0 {
		return o, fmt.Errorf("-rounds %d, -duration %v, -large %d: must be positive", *rounds, *duration, *large)
	}
	if *profile < time.Second {
		return o, fmt.Errorf("-profile-duration %v: must be at least 1s", *profile)
	}
	if given["profile-duration"] {
		o.size.kubernetes.duration = *profile
	}
	capacity := given["capacity"] || given["members"] && !*everyday
	if capacity && (!(o.capacity > 0 && o.capacity <= 1e6) || o.members < 2) {
		return o, fmt.Errorf("-capacity %v, -members %d: the capacity test needs a size in GB and at least 2 members", o.capacity, o.members)
	}
	if *rounds > 0 {
		o.size.rounds, o.size.longRounds, o.size.untilDecided = *rounds, 0, false
		o.size.uncapped = *names != ""
	}
	if *duration > 0 {
		o.size.duration = *duration
	}
	if *large > 0 {
		o.size.large, o.size.missed = *large, *large/2
	}
	if o.resume && o.results == "" {
		return o, fmt.Errorf("-resume: say with -results where the measurements are")
	}
	if o.traces != "" {
		o.document, o.results, o.resume = "", "", false // tracing slows only QuorumKV
	}
	return o, nil
}

// checkUpdate rejects options with which the new rows would not match the document's description.
func checkUpdate(o options, given map[string]bool) error {
	if o.document == "" {
		return fmt.Errorf("-update needs -document")
	}
	for name := range given {
		if !slices.Contains([]string{"update", "document", "rows", "rounds", "results", "resume"}, name) {
			return fmt.Errorf("-update uses the published settings, and cannot be combined with -%s", name)
		}
	}
	for _, name := range o.rows {
		if !slices.Contains(publishedRows(), name) {
			return fmt.Errorf("-update: row %s is not published", name)
		}
	}
	return nil
}

// compare measures the rows, reports them, and fails in the end if a row did.
func compare(ctx context.Context, h *host, o options) {
	b := newBench(ctx, h, o.size)
	b.profiles, b.traces, b.systems = o.profiles, o.traces, o.systems
	all, err := groups(o.rows)
	if err != nil {
		h.Fatalf("%v", err)
	}
	report := &report{size: o.size}
	keep := keeper{store: store{o.results}, resume: o.resume, like: b.likeness()}
	var skipped []string
	begin := time.Now()
	for i, group := range all {
		rest := keep.take(h, group, report)
		if len(rest) == 0 {
			continue
		}
		if err := b.prepare(rest[0]); err != nil {
			h.Logf("%s is skipped: %v", rest[0].name, err)
			skipped = append(skipped, namesOf(rest)...)
			continue
		}
		progress := fmt.Sprintf("[%d/%d %s]", i+1, len(all), elapsed(begin))
		found, ok := b.run(rest, progress)
		if ctx.Err() != nil {
			h.Logf("interrupted")
			h.stop()
		}
		for _, r := range rest {
			if !ok {
				h.Errorf("bench: row %s failed", r.name)
				report.missing = append(report.missing, r.name)
				continue
			}
			if broken(found[r.name][quorumKV]) {
				h.Errorf("bench: QuorumKV failed in row %s", r.name)
			}
			keep.put(h, r, found[r.name], report)
		}
	}
	report.write(os.Stdout)
	if o.document == "" {
		return
	}
	write := report.publish
	if o.update {
		write, report.missing = report.update, append(report.missing, skipped...)
	}
	if err := write(o.document); err != nil {
		h.Fatalf("%v", err)
	}
}
