package admission

import (
	"slices"
	"testing"
)

func order(q *Queue[string]) (values []string) {
	for i := range q.Len() {
		values = append(values, q.At(i).Value)
	}
	return values
}

func TestQueueOrder(t *testing.T) {
	var q Queue[string]
	q.Add("a", 100, "a1")
	q.Add("a", 100, "a2")
	q.Add("a", 100, "a3")
	b1 := q.Add("b", 100, "b1")
	q.Add("c", 10, "cheap")
	if got, want := order(&q), []string{"cheap", "a1", "b1", "a2", "a3"}; !slices.Equal(got, want) {
		t.Errorf("order %v, want %v", got, want)
	}
	q.Remove(b1)
	q.Remove(b1)
	if got, want := order(&q), []string{"cheap", "a1", "a2", "a3"}; !slices.Equal(got, want) {
		t.Errorf("order after a removal %v, want %v", got, want)
	}
}

// Each client sends its next request when one ends. Neither the size of its requests nor their number gets a client more than its share.
func TestQueueSharesEqually(t *testing.T) {
	clients := map[string]struct{ cost, requests int64 }{"cheap": {30, 1}, "expensive": {3000, 1}, "many": {300, 50}}
	var q Queue[string]
	for _, name := range []string{"cheap", "expensive", "many"} {
		for range clients[name].requests {
			q.Add(name, clients[name].cost, name)
		}
	}
	const total = 900_000
	served := map[string]int64{}
	for sum := int64(0); sum < total; {
		e := q.At(0)
		cost := clients[e.Value].cost
		served[e.Value] += cost
		sum += cost
		q.Served(cost)
		q.Remove(e)
		q.Add(e.Value, cost, e.Value)
	}
	for name := range clients {
		if share := float64(served[name]) / total; share < 0.25 || share > 0.42 {
			t.Errorf("client %s got %.2f of the work, want about a third: %v", name, share, served)
		}
	}
}

func TestQueueForgetsClients(t *testing.T) {
	var q Queue[string]
	q.Add("stays", 1, "")
	for client := range 10 * idleClients {
		q.Remove(q.Add(client, 1, ""))
	}
	if len(q.clients) > 2*idleClients {
		t.Errorf("%d clients are remembered for one request", len(q.clients))
	}
}

// In whichever order requests are withdrawn, the others are served as if those had never been queued.
func TestQueueRefundsWithdrawnRequests(t *testing.T) {
	for _, withdrawals := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}, {1, 2, 0}} {
		var q Queue[string]
		burst := []*Entry[string]{q.Add("a", 1000, ""), q.Add("a", 1000, ""), q.Add("a", 1000, "")}
		for _, name := range []string{"a1", "a2", "b1", "b2", "b3"} {
			q.Add(name[0:1], 100, name)
		}
		for _, i := range withdrawals {
			q.Withdraw(burst[i], 1000)
		}
		q.Add("a", 99, "a3")
		var got []string
		for ; q.Len() > 0; q.Remove(q.At(0)) {
			got = append(got, q.At(0).Value)
		}
		if want := []string{"a1", "b1", "a2", "b2", "a3", "b3"}; !slices.Equal(got, want) {
			t.Errorf("after the withdrawals %v: order %v, want %v", withdrawals, got, want)
		}
	}
}
