package memorylimit

var (
	empty         = dataSet{members: 1}
	emptyOf3      = dataSet{members: 3}
	small         = dataSet{members: 1, keys: 200_000, valueSize: 16}
	smallOf3      = dataSet{members: 3, keys: 1_000_000, valueSize: 16}
	smallLeased   = dataSet{members: 1, keys: 800_000, valueSize: 16, leased: true} // 512 MiB allow about 990,000 on one lease
	smallIn128MiB = dataSet{members: 1, keys: 750_000, valueSize: 16}
	objectsOf3    = dataSet{members: 3, keys: 50_000, valueSize: 6000}
	values4MBOf3  = dataSet{members: 3, keys: 4, valueSize: 1_000_000}
	values30MB    = dataSet{members: 1, keys: 300, valueSize: 100_000}
	values128MB   = dataSet{members: 1, keys: maxTxnOps, valueSize: 1_000_000}
	values600MB   = dataSet{members: 1, keys: 6000, valueSize: 100_000}

	quota256MiB = []string{"--quota-backend-bytes=268435456"}
	quota512MiB = []string{"--quota-backend-bytes=536870912"}
)

// cases are ordered by data set, and the case that destroys a data set comes last.
var cases = []testCase{
	{name: "range-too-large", data: values600MB, load: list(1, 6000), want: onlyRefusals, keepsData: true},
	{name: "range-too-large-in-write", data: values600MB, load: listInWrite(6000), want: onlyRefusals, keepsData: true},
	{name: "keys-only-large-values", data: values600MB, load: listKeys(1, 4000), keepsData: true},
	{name: "last-key", data: values600MB, load: lastKey(4000), keepsData: true},
	{name: "compare-revisions-in-write", data: values600MB, load: compareInWrite(1, revisionsOf(2600)), keepsData: true},
	{name: "compare-values-in-write", data: values600MB, load: compareInWrite(1, valuesOf(2600)), keepsData: true},
	{name: "delete-prev-kv-too-large", data: values600MB, load: deleteWithPrevKV(6000), want: onlyRefusals},

	{name: "concurrent-ranges", data: values30MB, load: list(40, 300), keepsData: true},
	{name: "concurrent-revision-compares", data: values30MB, load: compareInRead(40, revisionsOf(300)), keepsData: true},
	{name: "concurrent-value-compares", data: values30MB, load: compareInRead(40, valuesOf(300)), keepsData: true},
	{name: "watch-prev-kv", data: values30MB, load: watchPrevKV(20, 300)},
	{name: "watch-prev-kv-history", data: values30MB, load: watchPrevKVHistory(20, 300)},

	{name: "keys-only-many-clients", data: small, load: listKeys(100, 100_000), keepsData: true},
	{name: "resume-watches", data: small, load: resumeWatches(100), keepsData: true},
	{name: "fire-watches", data: small, load: fireWatches(30_000)},
	{name: "close-watches", data: emptyOf3, load: closeWatches(100_000)},

	{name: "many-compares", data: smallOf3, load: besideLease(compareInWrite(32, revisionsOf(100_000))), keepsData: true},
	{name: "large-delete", data: smallOf3, load: besideLease(deleteKeys(1_000_000)), want: resultOrLimit},
	{name: "lease-keys", data: smallLeased, load: listLeaseKeys(20), keepsData: true},
	{name: "large-lease-revoke", data: smallLeased, load: besideLease(revokeDataLease)},
	{name: "restart-large-index", data: smallIn128MiB, limit: 128 << 20, load: lastKey(1000)},
	{name: "list-leases", data: empty, load: listLeases(100, 100_000)},

	{name: "large-lists", data: objectsOf3, load: list(20, 10_000)},
	{name: "large-puts", data: emptyOf3, load: putLargeValues(4, 150, false)},
	{name: "burst-of-puts", data: empty, load: putLargeValues(100, 1, false)},
	{name: "flood-of-puts", data: empty, load: putLargeValues(250, 2, false), want: someResults},
	{name: "compressible-puts", data: emptyOf3, load: putLargeValues(4, 150, true)},
	{name: "ignore-value", data: values128MB, flags: quota512MiB, load: putIgnoringValues(4, 2), want: resultOrLimit},
	{name: "ignore-value-burst", data: values4MBOf3, limit: 256 << 20, load: touchKeys(500, 1, 4)},
	{name: "ignore-value-catch-up", data: values4MBOf3, limit: 256 << 20, load: touchKeys(1, 500, 4), catchUp: true},
	{name: "grants-to-one-role", data: emptyOf3, limit: 256 << 20, load: grantPermissions(32, 10, 6000), catchUp: true},
	{name: "churn", data: empty, load: churn(3, 100_000)},
	{name: "sustained-writes", data: empty, flags: quota256MiB, load: sustainWrites(16, 256, 15), want: resultsOrQuota},
	{name: "sustained-small-writes", data: empty, flags: quota256MiB, load: sustainWrites(128, 16, 6), want: resultsOrQuota},
}
