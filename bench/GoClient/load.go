// Sends one kind of request through etcd's own Go client: load ENDPOINT WORK COUNT ROWS.
// It prints the seconds that all requests took, and their p99 in milliseconds. A wrong response ends it.
package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	connections     = 8
	putsPerTxn      = 100
	valueBytes      = 256
	objectBytes     = 4096
	rowsPerPage     = 500
	rowsPerRange    = 100
	rowPrefix       = "/registry/rows/"
	spreadingStride = 7919 // A prime, so that the fill visits every row once, in a scattered order.
)

var (
	ctx    = context.Background()
	rows   int
	events clientv3.WatchChan
)

// A client sends one request at a time.
type client struct {
	*clientv3.Client
	name      string
	random    *rand.Rand
	revisions map[string]int64
}

var works = map[string]struct {
	clients int
	send    func(c *client, index int)
}{
	"fill":     {8, fill},
	"txn":      {8, rewrite},
	"put":      {64, put},
	"put1":     {1, put},
	"get":      {64, get()},
	"get1":     {1, get()},
	"local":    {64, get(clientv3.WithSerializable())},
	"range100": {8, readRange},
	"page":     {1, readPage},
	"count":    {1, countRows},
	"update":   {64, update},
	"watch":    {1, putAndWatch},
	"lease":    {64, useLease},
}

func main() {
	endpoint, name := os.Args[1], os.Args[2]
	count := must(strconv.Atoi(os.Args[3]))
	rows = must(strconv.Atoi(os.Args[4]))
	work, isKnown := works[name]
	require(isKnown, "there is no work "+name)

	pool := make([]*clientv3.Client, connections)
	for at := range pool {
		pool[at] = must(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}}))
	}
	if name == "watch" {
		events = pool[1].Watch(ctx, "/watched/", clientv3.WithPrefix(), clientv3.WithPrevKV(),
			clientv3.WithCreatedNotify())
		<-events
	}

	milliseconds := make([]float64, count)
	var next atomic.Int64
	var running sync.WaitGroup
	start := time.Now()
	for number := 0; number < work.clients; number++ {
		// Each round writes other values and keys than the one before.
		seed := start.UnixNano() + int64(number)
		c := &client{pool[number%connections], fmt.Sprint(seed), rand.New(rand.NewSource(seed)), map[string]int64{}}
		running.Add(1)
		go func() {
			defer running.Done()
			for index := int(next.Add(1)) - 1; index < count; index = int(next.Add(1)) - 1 {
				sent := time.Now()
				work.send(c, index)
				milliseconds[index] = time.Since(sent).Seconds() * 1000
			}
		}()
	}
	running.Wait()
	seconds := time.Since(start).Seconds()
	sort.Float64s(milliseconds)
	fmt.Println(seconds, milliseconds[count*99/100])
}

func fill(c *client, index int) {
	c.putMany(func(at int) int { return (index*putsPerTxn + at) * spreadingStride % rows })
}

// Each put has its own share of the rows, because a transaction may name a key only once.
func rewrite(c *client, _ int) {
	share := rows / putsPerTxn
	c.putMany(func(at int) int { return at*share + c.random.Intn(share) })
}

func put(c *client, _ int) {
	must(c.Put(ctx, key(c.random.Intn(rows)), c.value(valueBytes)))
}

func get(options ...clientv3.OpOption) func(*client, int) {
	return func(c *client, _ int) {
		require(len(must(c.Get(ctx, key(c.random.Intn(rows)), options...)).Kvs) == 1, "a row is missing")
	}
}

func readRange(c *client, _ int) {
	first := c.random.Intn(rows - rowsPerRange)
	response := must(c.Get(ctx, key(first), clientv3.WithRange(key(first+rowsPerRange))))
	require(len(response.Kvs) == rowsPerRange, "a range is incomplete")
}

// The list is a fifth of the rows.
func readPage(c *client, index int) {
	end := rows / 5
	first := index % (end / rowsPerPage) * rowsPerPage
	response := must(c.Get(ctx, key(first), clientv3.WithRange(key(end)), clientv3.WithLimit(rowsPerPage)))
	require(len(response.Kvs) == rowsPerPage && int(response.Count) == end-first, "a page is wrong")
}

func countRows(c *client, _ int) {
	response := must(c.Get(ctx, rowPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly()))
	require(int(response.Count) == rows, "the count is wrong")
}

// This is how Kubernetes writes an object.
func update(c *client, _ int) {
	object := fmt.Sprintf("/pods/%s/%d", c.name, c.random.Intn(100))
	response := must(c.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(object), "=", c.revisions[object])).
		Then(clientv3.OpPut(object, c.value(objectBytes))).
		Else(clientv3.OpGet(object)).
		Commit())
	require(response.Succeeded, "an update has failed")
	c.revisions[object] = response.Header.Revision
}

func putAndWatch(c *client, _ int) {
	must(c.Put(ctx, "/watched/a", c.value(valueBytes)))
	require(len((<-events).Events) == 1, "an event is missing")
}

func useLease(c *client, index int) {
	lease := must(c.Grant(ctx, 600)).ID
	must(c.Put(ctx, fmt.Sprint("/leased/", index), "x", clientv3.WithLease(lease)))
	must(c.KeepAliveOnce(ctx, lease))
	must(c.Revoke(ctx, lease))
}

func (c *client) putMany(rowAt func(int) int) {
	puts := make([]clientv3.Op, putsPerTxn)
	for at := range puts {
		puts[at] = clientv3.OpPut(key(rowAt(at)), c.value(valueBytes))
	}
	must(c.Txn(ctx).Then(puts...).Commit())
}

// Every value differs from every other, so that neither product gains by compressing repeats.
func (c *client) value(length int) string {
	bytes := make([]byte, length/2)
	c.random.Read(bytes)
	return hex.EncodeToString(bytes)
}

func key(row int) string { return fmt.Sprintf("%s%016d", rowPrefix, row) }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func require(holds bool, otherwise string) {
	if !holds {
		log.Fatal(otherwise)
	}
}
