using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd.Kubernetes;

/// <summary>
/// The steps of docs/operate/kubernetes.md with the real control plane. It runs only where <c>RAFT_KUBERNETES</c>
/// names the folder of Kubernetes' programs, as <c>.ci/kubernetes</c> does.
/// </summary>
[Long]
public sealed partial class KubernetesTests
{
    private const string Default = "/api/v1/namespaces/default";
    private const string Maps = $"{Default}/configmaps";
    private const string Accounts = $"{Default}/serviceaccounts";

    private readonly Stopwatch _clock = Stopwatch.StartNew();

    [Fact]
    public async Task Kubernetes_moves_in_from_etcd_and_survives_a_failover_and_a_restore()
    {
        var programs = Environment.GetEnvironmentVariable("RAFT_KUBERNETES");
        Assert.SkipWhen(string.IsNullOrEmpty(programs), "takes minutes and needs Kubernetes: .ci/kubernetes runs it");
        using var folder = new TemporaryFolder();
        var kubeadm = new Kubeadm(programs, folder.Path);
        await kubeadm.MakeCertificatesAsync();
        await using var store = new ExternalStore(kubeadm, folder.Path);
        await using var kube = new ControlPlane(programs, folder.Path);
        await store.ReadyAsync();

        await StepAsync("kubeadm's preflight", PreflightAsync(kubeadm, store));
        await StepAsync("moving in from etcd", MoveInAsync(kube, kubeadm, store));
        await StepAsync("the leader's death", KillLeaderAsync(kube, store));
        await StepAsync("deploy/kubernetes", DeployAsync(kube));
        await StepAsync("the restore", RestoreAsync(kube, store, folder.Sub("backup")));
    }

    private static async Task PreflightAsync(Kubeadm kubeadm, ExternalStore store)
    {
        var said = await kubeadm.PreflightAsync(store.Endpoints);
        Assert.True(said.Contains("validating the external etcd version", StringComparison.Ordinal), said);
        Assert.DoesNotMatch(@"\[(ERROR|WARNING) \w*Etcd", said);
        Assert.All(
            await store.MembersAsync(),
            member => Assert.StartsWith("https://", (string?)member!["peerURLs"]![0], StringComparison.Ordinal)
        );
    }

    private static async Task MoveInAsync(ControlPlane kube, Kubeadm kubeadm, ExternalStore store)
    {
        List<string> before;
        await using (var etcd = await RealEtcd.StartAsync(RealEtcd.Newest))
        {
            await kube.StartApiAsync($"--etcd-servers={etcd.Url}");
            kube.StartControllers();
            await kube.UntilAsync(
                "there is a node",
                async () =>
                    (
                        await kube.SendAsync(
                            HttpMethod.Post,
                            "/api/v1/nodes",
                            """
                            {apiVersion: v1, kind: Node, metadata: {name: node}, status: {allocatable: {pods: "100", cpu: "64", memory: 256Gi}}}
                            """
                        )
                    ).Status
                        is 201
                            or 409
            );
            await ScaleAsync(kube, 3);

            using var import = RaftctlRun.Start(store.Nodes, ["import", "--from-etcd", etcd.Url, .. store.Login]);
            var said = import.StandardError.ReadToEndAsync();
            try
            {
                var first = await import.StandardOutput.ReadLineAsync().WaitAsync(ControlPlane.Bound);
                Assert.StartsWith("Equal", first ?? await said, StringComparison.Ordinal);
                await ApplyMapAsync(kube, "during-import");
                before = await IdsAsync(kube);
                await kube.KillApiAsync();
                Signals.Send(import.Id, Signal.Terminate);
                await import.WaitForExitAsync().WaitAsync(ControlPlane.Bound);
                Assert.True(import.ExitCode == 0, await said);
            }
            finally
            {
                import.Kill();
            }
        }

        await kube.StartApiAsync(
            $"--etcd-servers={store.Endpoints}",
            $"--etcd-cafile={kubeadm.Authority}",
            $"--etcd-certfile={kubeadm.Client}.crt",
            $"--etcd-keyfile={kubeadm.Client}.key"
        );
        Assert.Equal(before, await IdsAsync(kube));
        await ScaleAsync(kube, 5);
    }

    private static async Task KillLeaderAsync(ControlPlane kube, ExternalStore store)
    {
        using var watch = await kube.WatchAsync($"{Maps}?watch=1&labelSelector=step%3Dfailover");
        var leader = await store.LeaderAsync();
        var names = Enumerable.Range(10, 30).Select(number => $"failover-{number}").ToList();
        foreach (var name in names)
        {
            await Task.WhenAll(
                ApplyMapAsync(kube, name, "failover"),
                name == names[10] ? leader.KillAsync() : Task.CompletedTask
            );
        }

        // The watch that was open all the time has each object once, and in order.
        foreach (var name in names)
        {
            var change = JsonNode.Parse((await watch.ReadLineAsync().WaitAsync(ControlPlane.Bound))!)!;
            Assert.Equal(("ADDED", name), ((string?)change["type"], NameOf(change["object"]!)));
        }

        Assert.Equal(names, (await kube.ListAsync($"{Maps}?labelSelector=step%3Dfailover")).Select(NameOf));
        await ScaleAsync(kube, 7);
        leader.Start();
        await store.ReadyAsync();
    }

    private static async Task DeployAsync(ControlPlane kube)
    {
        const string Space = "namespaces/raftcluster";
        await kube.ApplyAsync(
            $"/api/v1/{Space}",
            """
            {apiVersion: v1, kind: Namespace, metadata: {name: raftcluster, labels: {pod-security.kubernetes.io/enforce: restricted}}}
            """
        );
        var manifests = Directory
            .GetFiles(Path.Combine(Repository.Root, "deploy", "kubernetes"), "*.yaml")
            .Where(file => Path.GetFileName(file) != "kustomization.yaml")
            .SelectMany(file => File.ReadAllText(file).Split("\n---\n"));
        foreach (var manifest in manifests)
        {
            var head = Head().Match(manifest).Groups;
            var (version, kind) = (head["version"].Value, head["kind"].Value.ToLowerInvariant());
            var plural = kind.EndsWith('y') ? $"{kind[..^1]}ies" : $"{kind}s";
            await kube.ApplyAsync(
                $"/{(version == "v1" ? "api" : "apis")}/{version}/{Space}/{plural}/{head["name"].Value}",
                manifest
            );
        }

        await kube.UntilAsync(
            "the stateful set has made a pod",
            async () => (await kube.ListAsync($"/api/v1/{Space}/pods")).Count > 0
        );
    }

    private static async Task RestoreAsync(ControlPlane kube, ExternalStore store, string backup)
    {
        // The API server panics if a restore takes away the key that its first compaction wrote.
        await kube.UntilAsync(
            "the API server has compacted",
            async () =>
                (await RaftctlRun.OfAsync(store.Nodes, ["get", "compact_rev_key", .. store.Login])).ExitCode == 0
        );
        await ApplyMapAsync(kube, "saved", "restore");
        await ApplyAccountAsync(kube, "saved");
        _ = (await RaftctlRun.OfAsync(store.Nodes, ["backup", "save", backup, .. store.Login])).Succeeds();
        await ApplyMapAsync(kube, "lost", "restore");
        await ScaleAsync(kube, 12);

        await store.RestoreAsync(backup);
        await ApplyMapAsync(kube, "new", "restore");
        await ApplyAccountAsync(kube, "new");

        // The cache of maps has a lost write, and must list again. That of accounts has none, and may continue.
        // Version 0 asks for the API server's cache, from which the controllers read.
        foreach (var from in (string[])["&resourceVersion=0", ""])
        {
            foreach (var kind in (string[])[Maps, Accounts])
            {
                await kube.UntilAsync(
                    $"the list of {kind} has what the store has",
                    async () =>
                        (await kube.ListAsync($"{kind}?labelSelector=step%3Drestore{from}"))
                            .Select(NameOf)
                            .Order()
                            .ToList()
                            is ["new", "saved"]
                );
            }
        }

        Assert.Equal(404, (await kube.SendAsync(HttpMethod.Get, $"{Maps}/lost")).Status);
        await ScaleAsync(kube, 9);
    }

    /// <summary>
    /// Sets a deployment's size, and waits until the controllers have made its pods and the scheduler has placed them.
    /// </summary>
    private static async Task ScaleAsync(ControlPlane kube, int pods)
    {
        await kube.ApplyAsync(
            "/apis/apps/v1/namespaces/default/deployments/web",
            $$"""
            apiVersion: apps/v1
            kind: Deployment
            metadata: {name: web}
            spec:
              replicas: {{pods}}
              selector:
                matchLabels: {app: web}
              template:
                metadata:
                  labels: {app: web}
                spec:
                  terminationGracePeriodSeconds: 0
                  tolerations: [{operator: Exists}]
                  containers: [{name: web, image: none}]
            """
        );
        await kube.UntilAsync(
            $"{pods} pods are placed",
            async () =>
                await kube.ListAsync($"{Default}/pods") is var all
                && all.Count == pods
                && all.All(pod => pod["spec"]!["nodeName"] is not null)
        );
    }

    private static Task ApplyMapAsync(ControlPlane kube, string name, string step = "move") =>
        kube.ApplyAsync(
            $"{Maps}/{name}",
            $$"""
            apiVersion: v1
            kind: ConfigMap
            metadata:
              name: {{name}}
              labels: {step: {{step}} }
            """
        );

    private static Task ApplyAccountAsync(ControlPlane kube, string name) =>
        kube.ApplyAsync(
            $"{Accounts}/{name}",
            $$"""
            apiVersion: v1
            kind: ServiceAccount
            metadata:
              name: {{name}}
              labels: {step: restore}
            """
        );

    private static async Task<List<string>> IdsAsync(ControlPlane kube) =>
        [
            .. (await kube.ListAsync($"{Default}/pods"))
                .Concat(await kube.ListAsync($"{Maps}?labelSelector=step"))
                .Select(item => $"{NameOf(item)} {item["metadata"]!["uid"]}"),
        ];

    private static string? NameOf(JsonNode item) => (string?)item["metadata"]!["name"];

    [GeneratedRegex(
        @"^apiVersion: (?<version>\S+)\s+^kind: (?<kind>\S+).*?^  name: (?<name>\S+)",
        RegexOptions.Multiline | RegexOptions.Singleline
    )]
    private static partial Regex Head();

    private async Task StepAsync(string name, Task step)
    {
        await step;
        TestContext.Current.TestOutputHelper!.WriteLine($"{name}: done after {_clock.Elapsed.TotalSeconds:0} s");
    }
}
