using System.Text;
using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Snapshots;

/// <summary>A node that comes back under its name without what it had.</summary>
public sealed class LostDiskTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("raft-lost-");

    public void Dispose() => _folder.Delete(recursive: true);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task One_with_an_empty_disk_elects_nobody_who_lacks_what_it_acknowledged()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = (await cluster.LeaderAsync(Cancellation)).Status.Self.Id;
        var (lost, late) = cluster.Members.Where(member => member.Id != leader).Select(member => member.Id).ToArray()
            is [var one, var two]
            ? (one, two)
            : default;

        // Two nodes with empty logs could not tell this from the start of a cluster.
        await cluster[late].WaitForAppliedAsync(1, Cancellation);
        await cluster.StopAsync(late);
        var written = Assert.IsType<Proposal.Done>(
            await cluster[leader].ProposeAsync(TestCluster.Put("precious", "1"), Durability.Quorum, Cancellation)
        );

        // Two of three disks have it. One of them is replaced, and the other one's node is away.
        await cluster.StopAsync(lost);
        await cluster.StopAsync(leader);
        Directory.Delete(cluster.FolderOf(lost), recursive: true);
        await cluster.StartAsync(lost);
        await cluster.StartAsync(late);

        foreach (var id in (string[])[late, lost])
        {
            using var expiry = new CancellationTokenSource(TimeSpan.FromSeconds(1));
            Assert.IsType<LeadershipResult.Rejected>(await cluster[id].FailOverAsync(expiry.Token));
        }

        Assert.True(cluster[lost].Status.IsNew);
        await cluster.StartAsync(leader);
        var again = await cluster.LeaderAsync(Cancellation);
        Assert.Equal(leader, again.Status.Self.Id);
        foreach (var node in cluster.Nodes)
        {
            await node.WaitForAppliedAsync(written.Index, Cancellation);
        }

        // By now it counts: without the one that saved it, the cluster goes on.
        await Eventually.HoldsAsync("it counts", () => !cluster[lost].Status.IsNew);

        await cluster.StopAsync(leader);
        var next = await cluster.LeaderAsync(Cancellation);
        Assert.Equal(
            written.Outcome.Revision + 1,
            Assert
                .IsType<Proposal.Done>(
                    await next.ProposeAsync(TestCluster.Put("a", "2"), Durability.Quorum, Cancellation)
                )
                .Outcome.Revision
        );
    }

    [Theory, Long]
    [InlineData(false, "log")]
    [InlineData(true, "log")]
    [InlineData(false, "log", "store")]
    [InlineData(true, "log", "store")]
    public async Task Node_whose_log_is_gone_elects_nobody_who_lacks_what_it_acknowledged(
        bool isThereAndEmpty,
        params string[] gone
    )
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = (await cluster.LeaderAsync(Cancellation)).Status.Self.Id;
        string[] others = [.. cluster.Running.Where(id => id != leader)];
        var (lost, late) = (others[0], others[1]);
        await cluster[late].WaitForAppliedAsync(1, Cancellation);
        await cluster.StopAsync(late);
        var written = Assert.IsType<Proposal.Done>(
            await cluster[leader].ProposeAsync(TestCluster.Put("precious", "1"), Durability.Quorum, Cancellation)
        );
        await cluster.StopAsync(lost);
        await cluster.StopAsync(leader);
        foreach (var folder in gone.Select(name => Path.Combine(cluster.FolderOf(lost), name)))
        {
            Directory.Delete(folder, recursive: true);
            if (isThereAndEmpty)
            {
                Directory.CreateDirectory(folder);
            }
        }

        await cluster.StartAsync(lost);
        await cluster.StartAsync(late);
        Assert.Contains("is its disk mounted?", cluster[lost].Status.RebuildReason, StringComparison.Ordinal);
        foreach (var id in others)
        {
            using var expiry = new CancellationTokenSource(TimeSpan.FromMilliseconds(500));
            Assert.IsType<LeadershipResult.Rejected>(await cluster[id].FailOverAsync(expiry.Token));
        }

        await cluster.StartAsync(leader);
        Assert.Equal(leader, (await cluster.LeaderAsync(Cancellation)).Status.Self.Id);
        await Eventually.HoldsAsync("it is rebuilt", () => cluster[lost].Status.RebuildReason is null);

        await cluster[lost].WaitForAppliedAsync(written.Index, Cancellation);
    }

    [Fact]
    public async Task A_log_that_was_not_mounted_counts_again_when_it_is()
    {
        var (data, away) = (_folder.FullName, Path.Combine(_folder.FullName, "away"));
        var members = Members.Of(3);
        await WriteAsync(data, members, "a");
        Directory.Move(Path.Combine(data, "log"), away);
        await using (var without = await NodeStorage.OpenAsync(data, [.. members]))
        {
            Assert.NotNull(without.RebuildReason);
        }

        Directory.Delete(Path.Combine(data, "log"), recursive: true);
        Directory.Move(away, Path.Combine(data, "log"));
        await using (var again = await NodeStorage.OpenAsync(data, [.. members]))
        {
            Assert.Equal((null, 1L), (again.RebuildReason, again.Log.LastIndex));
        }

        // But what it acknowledged without it must not be forgotten with the log that is put aside now.
        Directory.Move(Path.Combine(data, "log"), away);
        await WriteAsync(data, members, "b");
        Directory.Delete(Path.Combine(data, "log"), recursive: true);
        Directory.Move(away, Path.Combine(data, "log"));
        await using var older = await NodeStorage.OpenAsync(data, [.. members]);
        Assert.NotNull(older.RebuildReason);
    }

    [Theory]
    [InlineData(3, null)]
    [InlineData(1, ExitCode.Corrupt)]
    public async Task Synced_entries_that_read_as_zeros_are_missed(int nodes, int? ends)
    {
        var data = _folder.FullName;
        var members = Members.Of(nodes);
        await WriteAsync(data, members, "a", "b");
        var segment = Directory.GetFiles(Path.Combine(data, "log"), "*.log").Single();
        var bytes = await File.ReadAllBytesAsync(segment, Cancellation);
        bytes.AsSpan(4096 + 56).Clear(); // The first entry stays: a head of 48 bytes and 8 of payload.
        await File.WriteAllBytesAsync(segment, bytes, Cancellation);

        var (code, why) = (0, "");
        var opening = NodeStorage.OpenAsync(data, [.. members], stop: (with, said) => (code, why) = (with, said));
        if (ends is null)
        {
            await using var storage = await opening;
            why = storage.RebuildReason!;
        }
        else
        {
            await Assert.ThrowsAsync<LogFailedException>(() => opening);
            Assert.Equal(ends, code);
        }

        Assert.Contains("though the log was synced up to offset", why, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_is_the_whole_cluster_does_not_begin_without_its_log()
    {
        var members = Members.Of(1);
        await WriteAsync(_folder.FullName, members, "a");
        Directory.Delete(Path.Combine(_folder.FullName, "log"), recursive: true);
        var code = 0;
        await Assert.ThrowsAsync<LogFailedException>(() =>
            NodeStorage.OpenAsync(_folder.FullName, [.. members], stop: (with, _) => code = with)
        );
        Assert.Equal(ExitCode.Corrupt, code);
    }

    [Fact]
    public async Task Lost_log_leaves_the_applied_members_and_no_cancelled_ones()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await cluster.JoinAsync("n2", Promotion.Never, Cancellation);
        await cluster.StopAsync("n1");
        var data = cluster.FolderOf("n1");
        await using (var crashed = await NodeStorage.OpenAsync(data, [cluster.Members[0]]))
        {
            var alone = crashed.Configurations.NewestUpTo(crashed.Log, index: 0).Configuration;
            var cancelled = crashed.Newest with { Index = crashed.Log.LastIndex + 1, Configuration = alone };
            crashed.Configurations.StorePending(cancelled);
        }

        await cluster.StartAsync("n1", members: [cluster.Members[0]]);
        var leader = await cluster.LeaderAsync(Cancellation);
        Assert.IsType<Proposal.Done>(
            await leader.ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Cancellation)
        );
        await cluster.StopAsync("n1");
        Directory.Delete(Path.Combine(data, "log"), recursive: true);

        await using var storage = await NodeStorage.OpenAsync(data, [cluster.Members[0]]);

        Assert.Equal(2, storage.Committed.Configuration.Members.Length);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Cancelled_members_of_an_earlier_release_are_never_adopted(bool hasStartedSince)
    {
        var (data, members) = (_folder.FullName, Members.Of(3));
        await using (var old = await NodeStorage.OpenAsync(data, [.. members]))
        {
            old.Folders.EndRebuild();
            old.Configurations.StorePending(ConfigurationAt.Initial([.. Members.Of(2)]) with { Index = 1, Term = 1 });
            old.Votes.Save(2, "n1"u8);
            Assert.True(await old.Log.SyncAsync(old.Log.Append(2, LogEntryKind.Command, "a"u8.ToArray())));
            _ = old.Rows.Apply(1, 2, default);
        }

        if (hasStartedSince)
        {
            await (await NodeStorage.OpenAsync(data, [.. members])).DisposeAsync();
        }

        Directory.Delete(Path.Combine(data, "log"), recursive: true);
        if (!hasStartedSince)
        {
            var message = "";
            await Assert.ThrowsAsync<LogFailedException>(() =>
                NodeStorage.OpenAsync(data, [.. members], stop: (_, said) => message = said)
            );
            Assert.Contains("start the node with --rebuild", message, StringComparison.Ordinal);
        }

        await using var storage = await NodeStorage.OpenAsync(data, [.. members], rebuild: !hasStartedSince);
        Assert.Equal(3, storage.Committed.Configuration.Members.Length);
    }

    /// <summary>A node that has voted, and has entries on its disk.</summary>
    private static async Task WriteAsync(string data, IEnumerable<Member> members, params string[] entries)
    {
        await using var storage = await NodeStorage.OpenAsync(data, [.. members]);
        if (storage.IsNew)
        {
            storage.Folders.EndRebuild();
        }

        storage.Votes.Save(storage.Votes.Term + 1, "n1"u8);
        foreach (var entry in entries)
        {
            Assert.True(
                await storage.Log.SyncAsync(
                    storage.Log.Append(storage.Votes.Term, LogEntryKind.Command, Encoding.ASCII.GetBytes(entry))
                )
            );
        }
    }

    [Fact]
    public async Task The_first_node_of_a_cluster_that_grew_is_rebuilt_from_the_others()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        foreach (var id in (string[])["n2", "n3"])
        {
            await cluster.JoinAsync(id, Promotion.Auto, Cancellation);
            await Eventually.HoldsAsync(
                $"{id} has a vote",
                () => cluster["n1"].Status.Members.All(member => member.Configured.IsVoter)
            );
        }

        _ = await cluster["n1"].ProposeAsync(TestCluster.Put("a", "1"), Durability.All, Cancellation);
        await cluster.StopAsync("n1");
        var leader = await cluster.LeaderAsync(Cancellation);
        var written = Assert.IsType<Proposal.Done>(
            await leader.ProposeAsync(TestCluster.Put("a", "2"), Durability.Quorum, Cancellation)
        );
        await (await NodeStorage.OpenAsync(cluster.FolderOf("n1"), [cluster.Members[0]], rebuild: true)).DisposeAsync();

        await cluster.StartAsync("n1", members: [cluster.Members[0]]);
        await cluster["n1"].WaitForAppliedAsync(written.Index, Cancellation);
        await Eventually.HoldsAsync("it is rebuilt", () => cluster["n1"].Status.RebuildReason is null);

        Assert.Equal(["n1", "n2", "n3"], cluster["n1"].Status.Members.Select(member => member.Member.Id));
    }
}
