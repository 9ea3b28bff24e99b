using System.Text.Json.Nodes;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Writing;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>Nodes that start with other addresses: clones exit, and members that have moved are corrected.</summary>
public sealed class CloneTests : ClusterTests
{
    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Clones_of_all_nodes_exit_and_lose_no_write(bool hasMembers)
    {
        await TestCluster.KillAsync(Cluster.Nodes);
        var copies = Cluster.Nodes.Select(Copy).ToArray();
        Cluster.StartAll();
        await Cluster.ReadyAsync();
        var ledger = new Ledger();
        await using (var writers = Writers.Start(Cluster, ledger, "w", 1))
        {
            await Task.WhenAll(
                copies.Select(copy => RequireExitAsync(copy with { Members = hasMembers ? MembersOf(copies) : null }))
            );
            await writers.ProgressAsync(20);
        }

        await RequireAddressesAsync();
        await Audit.HoldsAsync(Cluster, ledger);
    }

    [Fact, Long]
    public async Task Clone_that_advertises_the_addresses_of_its_original_exits()
    {
        var original = Cluster.Nodes[0];
        await TestCluster.KillAsync(Cluster.Nodes);
        var copy = Copy(original);

        // The others stay down, so the clone must find its original by itself.
        original.Start();
        await Eventually.HoldsAsync("it listens", async () => await original.ViewAsync() is not null);

        await RequireExitAsync(original.Settings with { Data = copy.Data, Options = ["--listen", "127.0.0.2"] });
        Assert.True(original.IsUp);
    }

    [Theory, Long]
    [InlineData("021", "021")]
    [InlineData("120", "120")]
    [InlineData("120", "012")]
    [InlineData("012", "120")]
    [InlineData("120", "201")]
    public async Task Exchanged_addresses_are_corrected(string urls, string peers)
    {
        var old = Cluster.Nodes.ToArray();
        await TestCluster.KillAsync(old);
        var moved = old.Select(
                (node, at) =>
                    node.Settings with
                    {
                        Http = old[urls[at] - '0'].Settings.Http,
                        Peer = old[peers[at] - '0'].Settings.Peer,
                    }
            )
            .ToArray();
        foreach (var (node, settings) in old.Zip(moved))
        {
            Cluster.Replace(node, new NodeProcess(settings with { Members = MembersOf(moved) }));
        }

        Cluster.StartAll();
        await Cluster.ReadyAsync();

        await RequireAddressesAsync();
        foreach (var node in Cluster.Nodes)
        {
            Assert.Equal(201, (await node.Client.PutAsync(node.Id, "1", ("Raft-Durability", "all"))).Status);
        }
    }

    [Fact, Long]
    public async Task With_the_profile_one_node_moves_but_all_need_the_operator()
    {
        await RestartAsync(moving: 1, "--profile", "production");
        await Cluster.ReadyAsync();
        await RequireAddressesAsync();

        await RestartAsync(moving: 3, "--profile", "production");
        foreach (var node in Cluster.Nodes)
        {
            await RequireRemedyAsync(node);
        }

        Assert.Equal(503, (await Cluster.Nodes[0].Client.PutAsync("a", "1", ("Raft-Wait", "3s"))).Status);

        await RestartAsync(moving: 0, "--profile", "production", "--strict-addresses=false");
        await Cluster.ReadyAsync();
        await RequireAddressesAsync();

        async Task RestartAsync(int moving, params string[] options)
        {
            var old = Cluster.Nodes.ToArray();
            await TestCluster.KillAsync(old);
            var next = old.Select((node, at) => at < moving ? Copy(node) : node.Settings).ToArray();
            foreach (var (node, one) in old.Zip(next))
            {
                Cluster.Replace(node, new NodeProcess(one with { Members = MembersOf(next), Options = [.. options] }));
            }

            Cluster.StartAll();
        }
    }

    [Fact, Long]
    public async Task Learner_that_moves_with_all_voters_announces_itself_at_join()
    {
        await using var small = await TestCluster.StartAsync(1);
        var voter = small.Nodes[0];
        var learner = await small.JoinAsync(voter, "--promote", "never", "--strict-addresses");
        await TestCluster.KillAsync([voter, learner]);
        var moved = new NodeProcess(Copy(voter));
        var told = new NodeProcess(
            Copy(learner) with
            {
                Join = moved.Settings.Http,
                Options = learner.Settings.Options,
            }
        );
        small.Replace(voter, moved);
        small.Replace(learner, told);

        small.StartAll();

        await told.ReadyAsync();
        Assert.Equal(201, (await told.Client.PutAsync("a", "1")).Status);
    }

    [Fact, Long]
    public async Task Node_that_missed_a_move_reports_it_and_rejoins_through_join()
    {
        // The learner then knows only an address that nobody has.
        await using var small = await TestCluster.StartAsync(1);
        var voter = small.Nodes[0];
        var learner = await small.JoinAsync(voter, "--promote", "never", "--strict-addresses");
        await voter.KillAsync();
        var moved = new NodeProcess(Copy(voter));
        small.Replace(voter, moved);

        moved.Start();

        await RequireRemedyAsync(learner);
        var doctor = await RaftctlRun.OfAsync(small.Nodes, "doctor", "--json");
        Assert.Contains("may be a clone", doctor.Out, StringComparison.Ordinal);
        var status = await RaftctlRun.OfAsync(small.Nodes, "status");
        Assert.Contains("may be a clone", status.Error, StringComparison.Ordinal);

        await learner.KillAsync();
        var told = new NodeProcess(learner.Settings with { Join = moved.Settings.Http });
        small.Replace(learner, told);
        told.Start();
        await told.ReadyAsync();
        Assert.Equal(201, (await told.Client.PutAsync("a", "1")).Status);
    }

    [Fact, Long]
    public async Task Join_confirms_a_move_while_the_cluster_has_no_leader()
    {
        var (mover, witness, absent) = (Cluster.Nodes[0], Cluster.Nodes[1], Cluster.Nodes[2]);
        Assert.Equal(201, (await mover.Client.PutAsync("a", "1", ("Raft-Durability", "all"))).Status);
        await TestCluster.KillAsync([mover, absent]);
        var copy = Copy(mover);
        var members = MembersOf([copy, witness.Settings, absent.Settings]);
        var moved = new NodeProcess(copy with { Members = members });
        await witness.KillAsync();
        var informed = new NodeProcess(witness.Settings with { Members = members });
        Cluster.Replace(mover, moved);
        Cluster.Replace(witness, informed);
        moved.Start();
        informed.Start();
        await moved.ReadyAsync();
        await RequireViewAsync(
            moved,
            "the move is committed",
            view => Lists(view) && (long)view["configurationIndex"]! <= (long)view["commitIndex"]!
        );
        await informed.KillAsync();
        await RequireViewAsync(moved, "it has no leader", view => view["leader"] is null);

        var told = new NodeProcess(absent.Settings with { Join = copy.Http, Options = ["--strict-addresses"] });
        Cluster.Replace(absent, told);
        told.Start();

        await told.ReadyAsync();
        await RequireViewAsync(told, "it has learned the move", Lists);

        bool Lists(JsonNode view) => view["members"]!.AsArray().Any(one => $"{one!["peer"]}" == $"{copy.Peer}");
    }

    private static Task RequireViewAsync(NodeProcess node, string what, Func<JsonNode, bool> holds) =>
        Eventually.HoldsAsync(
            what,
            async () =>
                holds(JsonNode.Parse((await node.Client.SendAsync(HttpMethod.Get, "/v1/cluster", body: null)).Text)!)
        );

    private static async Task RequireRemedyAsync(NodeProcess node)
    {
        const string Remedy = "--strict-addresses=false";
        await node.SaysAsync(Remedy);
        await Eventually.HoldsAsync(
            "/readyz says what to do",
            async () =>
                (await node.Client.SendAsync(HttpMethod.Get, "/readyz", body: null)).Text.Contains(
                    Remedy,
                    StringComparison.Ordinal
                )
        );
    }

    private static NodeSettings Copy(NodeProcess node)
    {
        var copy = TestCluster.NewSettings(node.Id, $"{node.Settings.Data}-copy", []);
        FolderCopy.Make(node.Settings.Data, copy.Data);
        return copy;
    }

    private static string MembersOf(NodeSettings[] nodes) =>
        string.Join(',', nodes.Select(node => $"{node.Id}={node.Url}/{node.Peer}"));

    private static async Task RequireExitAsync(NodeSettings settings)
    {
        await using var clone = new NodeProcess(settings);
        clone.Start();
        Assert.Equal(ExitCode.JoinRejected, await clone.EndAsync());
        Assert.Contains($"already running as {clone.Id}", clone.Log.Errors[^1], StringComparison.Ordinal);
    }

    private async Task RequireAddressesAsync()
    {
        var expected = Cluster.Nodes.Select(node => $"{node.Id}={node.Settings.Url}/{node.Settings.Peer}").ToHashSet();
        foreach (var node in Cluster.Nodes)
        {
            await RequireViewAsync(
                node,
                $"{node.Id} lists the right addresses",
                view =>
                    expected.SetEquals(
                        view["members"]!.AsArray().Select(one => $"{one!["id"]}={one["url"]}/{one["peer"]}")
                    )
            );
        }
    }
}
