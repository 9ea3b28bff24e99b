package integration

import (
	"encoding/json"
	"fmt"
	"io"
	"io/ioutil"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"

	"google.golang.org/grpc"
)

// member is one node: a process, the relay by which clients reach it, and in tests of partitions that of its peers.
type member struct {
	etcdserver.ServerConfig
	ClientTLSInfo *transport.TLSInfo
	DialOptions   []grpc.DialOption

	s          *server
	cluster    *cluster
	index      int
	http, peer int
	relay      *relay
	gate       *relay
	process    *exec.Cmd
	stdin      io.Closer
	stopped    chan struct{}
	id         types.ID

	// joins says that a request added it to a cluster that was running.
	joins bool

	// isWorn says that a test did more to it than send requests.
	isWorn bool
}

func newMember(t testing.TB, c *cluster, index int) *member {
	folder, err := ioutil.TempDir("", "node")
	check(t, err)

	m := &member{cluster: c, index: index, ClientTLSInfo: c.cfg.ClientTLS, http: freePort(), peer: freePort()}
	m.s = &server{m}
	m.Name = fmt.Sprintf("n%d", index+1)
	m.DataDir = filepath.Join(folder, "data")
	m.PeerURLs, _ = types.NewURLs([]string{fmt.Sprintf("http://127.0.0.1:%d", m.peer)})
	m.TickMs, m.ElectionTicks = uint(tickDuration/time.Millisecond), electionTicks
	m.relay = newRelay(m.http)
	return m
}

// GRPCAddr returns the address for clients.
func (m *member) GRPCAddr() string {
	host := "localhost"
	if m.cluster.cfg.UseIP {
		host = "127.0.0.1"
	}

	if m.cluster.cfg.ClientTLS != nil {
		host = "https://" + host
	}

	return fmt.Sprintf("%s:%d", host, m.relay.port)
}

// ID returns the member's number, as etcd's clients know it.
func (m *member) ID() types.ID { return m.id }

// ElectionTimeout returns how long a leader may be silent.
func (m *member) ElectionTimeout() time.Duration {
	return time.Duration(m.ElectionTicks*int(m.TickMs)) * time.Millisecond
}

func (m *member) start() error {
	var members []string
	for _, other := range m.cluster.Members {
		members = append(members, fmt.Sprintf("%s=%s/%s", other.Name, other.url(), other.peerAddress()))
	}

	arguments := []string{
		"--node", m.Name, "--data", m.DataDir, "--http", m.url(), "--peer", m.peerAddress(),
		"--exit-with-parent", "--log-level", "warning", "--etcd-metrics",
		"--election-timeout", m.ElectionTimeout().String(), "--feed-progress", m.cluster.progress().String(),
	}
	if m.joins {
		arguments = append(arguments, "--join", m.cluster.Members[0].url())
	} else {
		arguments = append(arguments, "--members", strings.Join(members, ","), "--cluster-id", fmt.Sprintf("%016x", m.cluster.id))
	}

	if m.cluster.isPartitioned {
		arguments = append(arguments, "--listen", loopback)
		if m.gate == nil {
			m.gate = newGate(m.peer)
		}
	}

	if tls := m.cluster.cfg.ClientTLS; tls != nil {
		arguments = append(arguments, "--tls-cert", tls.CertFile, "--tls-key", tls.KeyFile, "--tls-ca", tls.TrustedCAFile)
	}

	arguments = append(arguments, m.options()...)
	program := os.Getenv("ETCD_SUITE_NODE")
	if strings.HasSuffix(program, ".dll") {
		program, arguments = "dotnet", append([]string{program}, arguments...)
	}

	m.process = exec.Command(program, arguments...)
	// What it says stays with the run, for who looks into a failure.
	log, err := os.OpenFile(m.DataDir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}

	defer log.Close()
	m.process.Stdout, m.process.Stderr = log, log
	for _, variable := range os.Environ() {
		// A node refuses variables that it does not know.
		if !strings.HasPrefix(variable, "RAFT_") {
			m.process.Env = append(m.process.Env, variable)
		}
	}

	if m.stdin, err = m.process.StdinPipe(); err != nil {
		return err
	}

	if err = m.process.Start(); err != nil {
		return err
	}

	m.stopped = make(chan struct{})
	go func(process *exec.Cmd, stopped chan struct{}) {
		_ = process.Wait()
		close(stopped)
	}(m.process, m.stopped)
	return m.relay.listen()
}

func (m *member) peerAddress() string {
	if m.cluster.isPartitioned {
		return fmt.Sprintf("%s:%d", gateHost, m.peer)
	}

	return fmt.Sprintf("%s:%d", loopback, m.peer)
}

func (m *member) url() string {
	if m.cluster.cfg.ClientTLS != nil {
		return fmt.Sprintf("https://127.0.0.1:%d", m.http)
	}

	return fmt.Sprintf("http://127.0.0.1:%d", m.http)
}

func (m *member) isUp() bool {
	select {
	case <-m.stopped:
		return false
	default:
		return true
	}
}

// Stop ends the process at once.
func (m *member) Stop(_ testing.TB) {
	m.isWorn = true
	if m.process != nil && m.isUp() {
		m.relay.close()
		_ = m.process.Process.Kill()
		<-m.stopped
	}
}

// Launch starts a member that was laid out.
func (m *member) Launch() error {
	if err := m.start(); err != nil || !m.joins {
		return err
	}

	// etcd's own members start within the test's process, so tests leave no time for a start.
	return m.awaitReady()
}

// Restart starts it again on its data.
func (m *member) Restart(t testing.TB) error {
	err := m.start()
	if err == nil {
		m.WaitStarted(t)
		err = m.setQuota(m.QuotaBackendBytes)
	}

	return err
}

// Terminate ends the process and removes its data.
func (m *member) Terminate(t testing.TB) {
	m.Stop(t)
	ports := []int{m.http, m.peer, m.relay.port}
	m.relay.close()
	if m.gate != nil {
		m.gate.close()
	}

	releasePorts(ports)
	os.RemoveAll(filepath.Dir(m.DataDir))
}

// StopNotify returns a channel that is closed when it has stopped.
func (m *member) StopNotify() <-chan struct{} { return m.stopped }

// ReadyNotify returns a channel that is closed when it takes part in the cluster.
func (m *member) ReadyNotify() <-chan struct{} {
	ready := make(chan struct{})
	go func() {
		_ = m.awaitReady()
		close(ready)
	}()
	return ready
}

// WaitOK waits until it answers and knows a leader.
func (m *member) WaitOK(t testing.TB) { check(t, m.awaitReady()) }

// WaitStarted waits until it answers, whether it knows a leader or not.
func (m *member) WaitStarted(t testing.TB) { check(t, m.await("maintenance/status", "{}")) }

func (m *member) awaitReady() error { return m.await("kv/range", `{"key":"AA=="}`) }

func (m *member) await(method, request string) error {
	var err error
	for end := time.Now().Add(2 * requestTimeout); m.isUp() && time.Now().Before(end); time.Sleep(tickDuration) {
		var answer struct {
			Header struct {
				ID types.ID `json:"member_id,string"`
			}
		}
		if err = m.ask(method, request, &answer); err == nil {
			m.id = answer.Header.ID
			return nil
		}
	}

	said, _ := ioutil.ReadFile(m.DataDir + ".log")
	return fmt.Errorf("%s does not answer: %v\n%s", m.Name, err, said)
}

// ask sends a request past the relay, by the gateway: a gRPC client would look like one that the test forgot.
func (m *member) ask(method, request string, answer interface{}) error {
	text, err := m.send(http.MethodPost, "/v3/"+method, request)
	if err != nil {
		return err
	}

	return json.Unmarshal([]byte(text), answer)
}

func (m *member) send(verb, path, body string) (string, error) {
	web := &http.Transport{DisableKeepAlives: true}
	defer web.CloseIdleConnections()
	if info := m.cluster.cfg.ClientTLS; info != nil {
		var err error
		if web.TLSClientConfig, err = info.ClientConfig(); err != nil {
			return "", err
		}
	}

	request, err := http.NewRequest(verb, m.url()+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}

	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+adminToken)
	reply, err := (&http.Client{Transport: web, Timeout: requestTimeout}).Do(request)
	if err != nil {
		return "", err
	}

	defer reply.Body.Close()
	text, err := ioutil.ReadAll(reply.Body)
	if err == nil && reply.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", reply.Status, text)
	}

	return string(text), err
}

// DropConnections closes the clients' connections.
func (m *member) DropConnections() { m.relay.drop() }

// PauseConnections lets new connections of clients wait.
func (m *member) PauseConnections() { m.isWorn = true; m.relay.pause(true) }

// UnpauseConnections serves those that wait.
func (m *member) UnpauseConnections() { m.relay.pause(false) }

// Blackhole loses what clients and the node send each other.
func (m *member) Blackhole() { m.isWorn = true; m.relay.loseFrom(anyone, true) }

// Unblackhole serves new connections again.
func (m *member) Unblackhole() { m.relay.loseFrom(anyone, false) }

// InjectPartition cuts the node off from others.
func (m *member) InjectPartition(_ testing.TB, others ...*member) { m.setPartition(true, others) }

// RecoverPartition connects it with them again.
func (m *member) RecoverPartition(_ testing.TB, others ...*member) { m.setPartition(false, others) }

// Pause cuts it off from all others.
func (m *member) Pause() { m.setPartition(true, m.cluster.Members) }

// Resume connects it again.
func (m *member) Resume() { m.setPartition(false, m.cluster.Members) }

func (m *member) setPartition(isCut bool, others []*member) {
	m.isWorn = true
	for _, other := range others {
		if other != m {
			m.gate.loseFrom(other.Name, isCut)
			other.gate.loseFrom(m.Name, isCut)
		}
	}
}

// Metric returns the value of a series without labels.
func (m *member) Metric(name string) (string, error) {
	page, err := m.send(http.MethodGet, "/metrics", "")
	for _, line := range strings.Split(page, "\n") {
		if strings.HasPrefix(line, name+" ") {
			return line[len(name)+1:], nil
		}
	}

	return "", fmt.Errorf("no metric %s: %v", name, err)
}

// setQuota gives etcd's quota, if there is one, to the table that has etcd's keys.
func (m *member) setQuota(bytes int64) (err error) {
	if bytes > 0 {
		m.isWorn = true
		_, err = m.send(http.MethodPut, "/v1/tables/kv", fmt.Sprintf(`{"maxBytes":%d}`, bytes))
	}

	return err
}

// NewClientV3 returns a client of one member.
func NewClientV3(m *member) (*clientv3.Client, error) {
	cfg := clientv3.Config{
		Endpoints:          []string{m.GRPCAddr()},
		DialTimeout:        5 * time.Second,
		DialOptions:        append([]grpc.DialOption{grpc.WithBlock()}, m.DialOptions...),
		MaxCallSendMsgSize: m.cluster.cfg.ClientMaxCallSendMsgSize,
		MaxCallRecvMsgSize: m.cluster.cfg.ClientMaxCallRecvMsgSize,
	}
	if m.ClientTLSInfo != nil {
		tls, err := m.ClientTLSInfo.ClientConfig()
		if err != nil {
			return nil, err
		}

		cfg.TLS = tls
	}

	return clientv3.New(cfg)
}
