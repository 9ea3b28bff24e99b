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

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task All_nodes_move_there_and_back_by_their_edited_members(bool hasRecord)
    {
        NodeSettings[] first = [.. Cluster.Nodes.Select(node => node.Settings)];
        NodeSettings[] moved = [.. first.Select(one => TestCluster.NewSettings(one.Id, one.Data, []))];

        await RestartAsync(moved, members: null);
        foreach (var node in Cluster.Nodes)
        {
            await RequireRemedyAsync(node);
        }

        foreach (var next in (NodeSettings[][])[moved, first])
        {
            await RestartAsync(next, MembersOf(next));
            await Cluster.ReadyAsync();
            await RequireAddressesAsync();
        }

        async Task RestartAsync(NodeSettings[] next, string? members)
        {
            var old = Cluster.Nodes.ToArray();
            await TestCluster.KillAsync(old);
            foreach (var (node, one) in old.Zip(next))
            {
                if (!hasRecord)
                {
                    // As at the first start after an upgrade.
                    File.Delete(RecordOf(one));
                }

                Cluster.Replace(node, new NodeProcess(one with { Members = members }));
            }

            Cluster.StartAll();
        }
    }

    [Fact, Long]
    public async Task Voter_that_starts_after_the_others_have_moved_finds_them()
    {
        var old = Cluster.Nodes.ToArray();
        await TestCluster.KillAsync(old);
        NodeSettings[] moved = [.. old.Select(Copy)];
        foreach (var (node, one) in old.Zip(moved))
        {
            Cluster.Replace(node, new NodeProcess(one with { Members = MembersOf(moved) }));
        }

        Cluster.Nodes[0].Start();
        Cluster.Nodes[1].Start();
        await RecordedAsync(Cluster.Nodes[0], moved[2]);
        await RecordedAsync(Cluster.Nodes[1], moved[2]);

        Cluster.StartAll();

        await Cluster.ReadyAsync();
        await RequireAddressesAsync();
    }

    [Theory, Essential]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Original_that_starts_first_follows_no_clones(bool hasOutdatedEntries)
    {
        var original = Cluster.Nodes[2];
        NodeSettings[] copies =
        [
            .. Cluster.Nodes.Take(2).Select(node => TestCluster.NewSettings(node.Id, $"{node.Settings.Data}-copy", [])),
        ];
        var members = MembersOf([.. copies, original.Settings]);
        if (hasOutdatedEntries)
        {
            // The cluster has a leader at the known addresses, so this edit confirms nothing later.
            await original.KillAsync();
            var edited = new NodeProcess(original.Settings with { Members = members });
            Cluster.Replace(original, edited);
            original = edited;
            original.Start();
            await RecordedAsync(original, copies[0]);
        }

        await TestCluster.KillAsync(Cluster.Nodes);
        FolderCopy.Make(Cluster.Nodes[0].Settings.Data, copies[0].Data);
        FolderCopy.Make(Cluster.Nodes[1].Settings.Data, copies[1].Data);
        await using var one = new NodeProcess(copies[0] with { Members = members });
        await using var other = new NodeProcess(copies[1] with { Members = members });
        one.Start();
        other.Start();
        await Task.WhenAll(one.ReadyAsync(), other.ReadyAsync());

        original.Start();

        await RequireRemedyAsync(original);
        Assert.Equal(503, (await original.Client.PutAsync("order", "paid", ("Raft-Wait", "1s"))).Status);
        Assert.Equal(404, (await one.Client.GetAsync("order")).Status);
    }

    [Fact, Long]
    public async Task Old_copy_of_a_single_node_exits_before_it_leads()
    {
        await using var small = await TestCluster.StartAsync(1);
        var first = small.Nodes[0];
        await first.KillAsync();
        var snapshot = Copy(first).Data;
        first.Start();
        await first.ReadyAsync();
        foreach (var joined in (NodeProcess[])[await small.JoinAsync(first), await small.JoinAsync(first)])
        {
            await RequireViewAsync(
                joined,
                "there are three voters",
                view => view["members"]!.AsArray().Count(member => $"{member!["role"]}" == "voter") == 3
            );
        }

        await first.KillAsync();
        await small.LeaderAsync();
        await using var old = new NodeProcess(first.Settings with { Data = snapshot });

        // It then listens for longer, as a busy machine needs.
        old.StartWith("--heartbeat-interval", "400ms");

        Assert.Equal(ExitCode.Corrupt, await old.EndAsync());
        Assert.Contains("is an old copy", old.Log.Errors[^1], StringComparison.Ordinal);
        Assert.DoesNotContain("sees n1 as the leader", old.Log.Tail(1000), StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Learner_that_moves_with_all_voters_announces_itself_at_join()
    {
        await using var small = await TestCluster.StartAsync(1);
        var voter = small.Nodes[0];
        var learner = await small.JoinAsync(voter, "--promote", "never");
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
        var learner = await small.JoinAsync(voter, "--promote", "never");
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

        var told = new NodeProcess(absent.Settings with { Join = copy.Http });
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
        const string Remedy = "the current --members";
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

    private static string RecordOf(NodeSettings node) => Path.Combine(node.Data, "members.last");

    /// <summary>Waits until a node has used up the edit of its entry for a member.</summary>
    private static Task RecordedAsync(NodeProcess node, NodeSettings member) =>
        Eventually.HoldsAsync(
            $"{node.Id} has recorded its --members",
            () =>
                File.Exists(RecordOf(node.Settings))
                && LiveFile.Text(RecordOf(node.Settings)).Contains(member.Peer, StringComparison.Ordinal)
        );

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
