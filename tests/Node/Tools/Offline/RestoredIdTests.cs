using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Core.Backups;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>Fences and the ids of leases after a restore or a recovery.</summary>
public sealed class RestoredIdTests : IDisposable
{
    private const long Year2020 = 1_577_836_800_000_000;
    private const long LargestSafe = (1L << 53) - 1;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("--keep-revision")]
    [InlineData("--raise-revision")]
    public async Task Each_restore_goes_on_above_the_ids_of_the_one_before(string second)
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.Do(Entries.Put("row", "1"));
            await SaveAsync(store, "first");
        }

        long fence;
        await using (var restored = await RestoreAsync("first"))
        {
            Assert.Equal((1, "1"), (restored.Rows.Applied.Revision, restored.Rows.Value("row", revision: 1)));
            await SaveAsync(restored.Rows, "second");
            fence = Acquire(restored.Rows).Fence;
            Assert.InRange(fence, Year2020, LargestSafe);
        }

        await using var again = await RestoreAsync("second", second);
        var held = Acquire(again.Rows);
        Assert.InRange(held.Fence, fence + 1, fence + TimeSpan.MicrosecondsPerDay);
        Assert.Equal(held.Fence, held.Lease);
    }

    [Theory]
    [InlineData(5, false)]
    [InlineData(6, true)]
    public async Task Recovery_shifts_the_ids_unless_older_members_could_not(int stateVersion, bool shifts)
    {
        var data = _folder.Sub("data");
        await LostCluster.MakeAsync(data, "n1", term: 3, entries: 2);
        var members = ClusterConfiguration.Initial(LostCluster.Members).WithStateVersion(stateVersion);
        ConfigurationStore.Replace(LocalDisk.Instance, data, new ConfigurationAt(0, 0, members));

        var said = await RunAsync(RecoverCommand.RunAsync, "--data", data, "--i-accept-data-loss");

        // A node that joins may replay the whole log, and must come to the same ids.
        await using var storage = await NodeStorage.OpenAsync(data, LostCluster.Members);
        using var joined = RowStore.Open(_folder.Sub("joined"));
        RevisionRaise.ApplyRest(joined, storage.Log);
        RevisionRaise.ApplyRest(storage.Rows, storage.Log);
        var fence = Acquire(storage.Rows).Fence;
        Assert.Equal((shifts, fence), (fence > Year2020, Acquire(joined).Fence));
        Assert.Equal(!shifts, said.Contains("--raise-revision", StringComparison.Ordinal));
        Assert.Equal(stateVersion, storage.Newest.Configuration.StateVersion);
    }

    [Theory]
    [InlineData("/registry/pods/a", null, "0")]
    [InlineData("/registry/pods/a", "17", "17")]
    [InlineData("other", null, null)]
    public async Task Restore_gives_kubernetes_the_key_of_its_compactions(string key, string? saved, string? restored)
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.Do(Entries.Put(key, "1"));
            if (saved is not null)
            {
                store.Do(Entries.Put("compact_rev_key", saved));
            }

            await SaveAsync(store, "first");
        }

        await using var storage = await RestoreAsync("first", "--raise-revision");

        Assert.Equal(restored, storage.Rows.Value("compact_rev_key"));
    }

    [Fact]
    public async Task Shifted_fence_guards_writes_and_is_a_place_in_the_feed_of_locks()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.Consensus.ProposeAsync(
            Notes.EncodeIdOffset(Year2020),
            Durability.Quorum,
            TestContext.Current.CancellationToken
        );

        var granted = await node.SendAsync("PUT", "/v1/locks/jobs?owner=me&ttl=1h");
        var fence = granted.Json.GetProperty("fence").GetInt64();

        Assert.Equal(Year2020 + 1, fence);
        Assert.Equal(412, (await node.PutAsync("a", "1", "Raft-Fence: jobs;1")).Status);
        Assert.Equal(201, (await node.PutAsync("a", "1", $"Raft-Fence: jobs;{fence}")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/locks/jobs?owner=me")).Status);
        using var feed = await FeedReader.OpenAsync(node.Http, $"?table=$locks&from={fence + 1}");
        Assert.StartsWith("3: delete $locks/jobs", Assert.Single(await feed.TakeAsync(1)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Caller_cannot_set_the_offset()
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"get","table":"$notes","key":"id-offset\u000012345678"}],"else":[{"op":"delete","key":"a"}]}""",
            "Content-Type: application/json"
        );

        Assert.Equal(400, answer.Status);
        Assert.Contains("NUL", answer.Text, StringComparison.Ordinal);
    }

    private static OperationResult.LockHeld Acquire(RowStore rows)
    {
        var outcome = rows.Do(new Operation.AcquireLock("jobs", "me", 1000, Queue: false, ImmutableArray<Guard>.Empty));
        return Assert.IsType<OperationResult.LockHeld>(Assert.IsType<Outcome.Transacted>(outcome).Results[0]);
    }

    private static async Task<string> RunAsync(
        Func<string[], TextWriter, TextWriter, Task<int>> run,
        params string[] words
    )
    {
        using var output = new StringWriter();
        Assert.True(await run(words, output, output) == ExitCode.Ok, output.ToString());
        return output.ToString();
    }

    private async Task SaveAsync(RowStore store, string name) =>
        await BackupFiles.FullAsync(store, _folder.Sub($"{name}.copy"), _folder.Sub(name), stateVersion: 6);

    private async Task<NodeStorage> RestoreAsync(string name, params string[] words)
    {
        var data = _folder.Sub($"{name}.data");
        await RunAsync(
            BackupCommand.RunAsync,
            ["restore", _folder.Sub(name), "--node", "n1", "--data", data, .. words]
        );
        return await NodeStorage.OpenAsync(data, LostCluster.Members);
    }
}
