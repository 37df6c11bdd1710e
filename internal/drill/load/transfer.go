package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// A teller reads all accounts through one member, and then moves an amount between two of them in one transaction.
type teller struct {
	load   *Load
	client int
	target Target
	rng    *rand.Rand
}

// account is a key as it was read. A key that does not exist has the opening balance, so the accounts need no setup.
type account struct {
	key      string
	balance  int
	revision int64
}

func (t *teller) run(ctx context.Context) {
	for step := 1; ; step++ {
		if accounts := t.audit(); accounts != nil {
			t.transfer(accounts)
		}
		if !wait(ctx, t.load.pace(step, len(t.load.cfg.Targets))) {
			return
		}
	}
}

func (t *teller) prefix() string { return t.load.cfg.Transactions + "account/" }

// audit returns nil if the read has failed. Every second read is serializable, which a minority serves too.
func (t *teller) audit() []account {
	var options []clientv3.OpOption
	if t.rng.IntN(2) == 0 {
		options = append(options, clientv3.WithSerializable())
	}
	accounts, reads := make([]account, history.Accounts), make([]clientv3.Op, history.Accounts)
	for i := range accounts {
		accounts[i] = account{key: t.prefix() + strconv.Itoa(i), balance: history.OpeningBalance}
		reads[i] = clientv3.OpGet(accounts[i].key, options...)
	}
	op := &history.Op{Client: t.client, Member: t.target.Name, Kind: history.Audit, Key: t.prefix()}
	response := t.load.commit(t.target, op, nil, reads...)
	if response == nil {
		return nil
	}
	var balances []string
	for i, read := range response.Responses[:min(len(response.Responses), len(accounts))] {
		a := &accounts[i]
		for _, kv := range read.GetResponseRange().GetKvs() {
			a.balance, _ = strconv.Atoi(string(kv.Value)) // any other value spoils the sum
			a.revision, op.ModRevision = kv.ModRevision, max(op.ModRevision, kv.ModRevision)
		}
		balances = append(balances, strconv.Itoa(a.balance))
	}
	op.Found = strings.Join(balances, " ")
	t.load.rec.EndTransaction(op)
	return accounts
}

func (t *teller) transfer(accounts []account) {
	order, amount := t.rng.Perm(len(accounts)), 1+t.rng.IntN(100)
	from, to := accounts[order[0]], accounts[order[1]]
	op := &history.Op{
		Client: t.client, Member: t.target.Name, Kind: history.Transfer, Key: t.prefix(),
		Value: fmt.Sprintf("%d from %d to %d", amount, order[0], order[1]),
	}
	unchanged := func(a account) clientv3.Cmp { return clientv3.Compare(clientv3.ModRevision(a.key), "=", a.revision) }
	t.load.commit(t.target, op, []clientv3.Cmp{unchanged(from), unchanged(to)},
		clientv3.OpPut(from.key, strconv.Itoa(from.balance-amount)), clientv3.OpPut(to.key, strconv.Itoa(to.balance+amount)))
	t.load.rec.EndTransaction(op)
}
