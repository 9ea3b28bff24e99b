package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// kept has the clusters that earlier tests left whole, by their size: starting nodes takes more time than most tests.
var kept = map[int][]*cluster{}

func takeKept(t testing.TB, cfg *ClusterConfig) *cluster {
	if t == nil || !isPlain(cfg) {
		return nil
	}

	skipException(t)
	all := kept[cfg.Size]
	if len(all) == 0 || isOfPartitions(t) || findNote(t, "alone") != "" || os.Getenv("ETCD_SUITE_ALONE") != "" {
		return nil
	}

	c := all[len(all)-1]
	kept[cfg.Size] = all[:len(all)-1]
	return c
}

// keep empties a cluster for another test; false when none could use it.
func keep(t testing.TB, c *cluster) bool {
	if !isPlain(&c.cfg) || c.isPartitioned || (t != nil && strings.HasPrefix(t.Name(), "TestMember")) {
		return false
	}

	// Users and roles would stay for the next test.
	if t != nil && (strings.Contains(t.Name(), "User") || strings.Contains(t.Name(), "Role")) {
		return false
	}

	for _, m := range c.Members {
		if m.isWorn || m.ClientTLSInfo != nil {
			return false
		}

		m.relay.drop()
	}

	var leases struct{ Leases []struct{ ID string } }
	if c.Members[0].ask("lease/leases", "{}", &leases) != nil {
		return false
	}

	var ignored struct{}
	for _, lease := range leases.Leases {
		if c.Members[0].ask("lease/revoke", fmt.Sprintf(`{"ID":%q}`, lease.ID), &ignored) != nil {
			return false
		}
	}

	if c.Members[0].ask("kv/deleterange", `{"key":"AA==","range_end":"AA=="}`, &ignored) != nil {
		return false
	}

	// The next test must not see these deletes arrive on a follower.
	for _, m := range c.Members {
		if m.awaitReady() != nil {
			return false
		}
	}

	kept[c.cfg.Size] = append(kept[c.cfg.Size], c)
	return true
}

func isPlain(cfg *ClusterConfig) bool {
	return cfg.MaxRequestBytes == 0 && cfg.MaxTxnOps == 0 && cfg.ClientTLS == nil && cfg.PeerTLS == nil && !cfg.UseIP && cfg.WatchProgressNotifyInterval == 0
}

// partitioning matches the tests that separate nodes from each other.
var partitioning = regexp.MustCompile(`Partition|SwitchSetEndpoints|V3LeaseFailover|RestoreSnapshotUnsync`)

func isOfPartitions(t testing.TB) bool { return t != nil && partitioning.MatchString(t.Name()) }

func skipException(t testing.TB) {
	if reason := findNote(t, "never"); reason != "" && os.Getenv("ETCD_SUITE_ALL") == "" {
		t.Skip(reason)
	}
}

// findNote returns what tests.txt says of a test: why it can never pass, or needs a cluster of its own.
func findNote(t testing.TB, kind string) string {
	folder, _ := os.Getwd()
	text, err := os.ReadFile(os.Getenv("ETCD_SUITE_TESTS"))
	if err != nil {
		t.Fatal(err)
	}

	name := strings.SplitN(t.Name(), "/", 2)[0]
	for _, line := range strings.Split(string(text), "\n") {
		words := strings.Fields(line)
		if len(words) > 3 && words[0] == kind && strings.HasSuffix(folder, filepath.FromSlash("/etcd/"+words[1])) && words[2] == name {
			return strings.Join(words[3:], " ")
		}
	}

	return ""
}
