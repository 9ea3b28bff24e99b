// Makes calls through etcd's own Go client, and prints a line for each, for 'bench gaps': calls URL URL URL.
// The first node is the one whose disk will fail.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.uber.org/zap"
)

const (
	pause   = 50 * time.Millisecond
	timeout = 5 * time.Second // As etcdctl has it. The client itself has none.
)

func connect(endpoints []string) *clientv3.Client {
	quiet := zap.NewProductionConfig()
	quiet.Level.SetLevel(zap.FatalLevel)
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, LogConfig: &quiet})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// repeat makes a call again and again. It reports none whose kind is empty.
func repeat(kind string, limit time.Duration, call func(context.Context) error) {
	for ; ; time.Sleep(pause) {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		began, result := time.Now(), "ok"
		if call(ctx) != nil {
			result = "failed"
		}
		cancel()
		if kind != "" {
			fmt.Printf("%s,%s,%f\n", kind, result, time.Since(began).Seconds()*1000)
		}
	}
}

func put(client *clientv3.Client, key string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := client.Put(ctx, key, "1")
		return err
	}
}

func lock(client *clientv3.Client) func(context.Context) error {
	session, err := concurrency.NewSession(client)
	if err != nil {
		log.Fatal(err)
	}
	return func(ctx context.Context) error {
		mutex := concurrency.NewMutex(session, "go/lock")
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		time.Sleep(2 * pause)
		return mutex.Unlock(ctx)
	}
}

// watch begins at the first node, and may move to any.
func watch(endpoints []string) {
	client := connect(endpoints[:1])
	for next := int64(0); ; time.Sleep(pause) {
		events := client.Watch(clientv3.WithRequireLeader(context.Background()), "go/watched", clientv3.WithRev(next))
		client.SetEndpoints(endpoints...)
		for response := range events {
			for _, event := range response.Events {
				next = event.Kv.ModRevision + 1
				fmt.Println("watch,ok,0")
			}
		}
		fmt.Println("watch,failed,0")
	}
}

func main() {
	endpoints := os.Args[1:]
	reader := connect(endpoints)
	go repeat("linearizable read", timeout, func(ctx context.Context) error {
		_, err := reader.Get(ctx, "go/key")
		return err
	})
	go repeat("write", timeout, put(connect(endpoints), "go/key"))
	go repeat("lock wait", timeout, lock(connect(endpoints)))
	go repeat("lock wait", timeout, lock(connect(endpoints)))
	go repeat("", 10*pause, put(connect(endpoints[1:]), "go/watched"))
	watch(endpoints)
}
