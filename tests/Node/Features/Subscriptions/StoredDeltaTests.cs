using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Subscriptions;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Progress that is stored as deltas, across leaders, backups, upgrades, replays and deletion.</summary>
public sealed class StoredDeltaTests : IAsyncLifetime
{
    private const int Waiting = 300;

    private readonly TemporaryFolder _folder = new();
    private TestNode _node = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync()
    {
        (_node, _follower) = await TestNode.PairAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _node.DisposeAsync();
        _folder.Dispose();
    }

    [Fact]
    public async Task New_leader_continues_from_the_deltas()
    {
        await BeginAsync();
        var held = await WorkAsync();
        Assert.NotEqual(0, DeltasIn(_follower.Store));

        _node.Consensus.LoseLeader();
        _follower.Consensus.Lead();

        await _follower.TakesNothingAsync();
        var status = await _follower.StatusAsync();
        Assert.Equal(($"{Waiting + 2}", $"{Waiting + 1}"), (status.Text("open"), status.Text("retrying")));
        await _follower.SettleAsync(held);
        Assert.Equal(Waiting + 1, ProgressIn(_follower.Store).Open.Length);
    }

    [Fact]
    public async Task Save_that_failed_is_made_up_for()
    {
        await BeginAsync();
        var held = await WorkAsync();
        var failures = 1;
        _node.Consensus.Answer = _ => failures-- > 0 ? new Proposal.Unknown("the response was lost") : null;

        await _node.SettleAsync(held);

        Assert.Equal(Waiting + 1, ProgressIn(_node.Store).Open.Length);
    }

    [Fact]
    public async Task Progress_that_was_stored_without_deltas_is_continued()
    {
        await BeginAsync();
        var held = await WorkAsync();
        _node.Consensus.LoseLeader();
        var whole = new Operation.SaveProgress(
            "s",
            ProgressPart.Position,
            ProgressIn(_node.Store).ToArray(),
            Definition: Operation.SaveProgress.AnyDefinition
        );
        _node.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of(whole)));
        Assert.Equal(1, StoredFormat());

        _node.Consensus.Lead();
        await _node.SettleAsync(held);
        _ = await WorkAsync();

        Assert.Equal((3, Waiting + 3), (StoredFormat(), ProgressIn(_node.Store).Open.Length));
    }

    [Fact]
    public async Task Backup_and_increment_have_what_the_deltas_say()
    {
        await BeginAsync();
        var held = await WorkAsync();
        var full = await BackupFiles.FullAsync(_node.Store, _folder.Sub("copy"), _folder.Sub("full"));
        await _node.SettleAsync(held);
        await _node.PutAsync("later", "v");
        await BackupFiles.IncrementAsync(_node.Store, full.Revision, _folder.Sub("increment"));

        BackupFiles.Unpack(_folder.Sub("full"), _folder.Sub("restored"));
        Assert.Equal((Waiting + 2, true), Restored());
        BackupFiles.Replay(_folder.Sub("increment"), _folder.Sub("restored"), long.MaxValue);
        Assert.Equal((Waiting + 1, false), Restored());

        (int Open, bool HasDeltas) Restored()
        {
            using var store = RowStore.Open(_folder.Sub("restored"));
            return (ProgressIn(store).Open.Length, DeltasIn(store) > 0);
        }
    }

    [Fact]
    public async Task Replay_forgets_the_deltas()
    {
        await BeginAsync();
        _ = await WorkAsync();

        await _node.ExpectAsync(200, "POST", $"{TestWorker.Path}/replay", """{"from":"now"}""");

        Assert.Empty(ProgressIn(_follower.Store).Open);
        await _node.PutAsync("new", "v");
        Assert.Equal(["insert new"], (await _node.TakeAsync()).Shown);
    }

    [Fact]
    public async Task Deletion_leaves_no_record()
    {
        await BeginAsync();
        _ = await WorkAsync();
        Assert.InRange(StoredRecords().Count, 3, 100);

        await _node.ExpectAsync(200, "DELETE", TestWorker.Path);

        Assert.Empty(StoredRecords());
    }

    [Fact]
    public void Snapshot_removes_the_deltas_of_its_own_entry()
    {
        using var store = RowStore.Open(_folder.Sub("rows"));
        ProgressPart[] parts = [ProgressPart.Delta, ProgressPart.Delta, ProgressPart.Position, ProgressPart.Delta];
        var saves = parts.Select((part, at) => new Operation.SaveProgress("s", part, new[] { (byte)at }));

        _ = store.Apply(1, 1, Entries.EntryOf(1, EntryCodec.EncodeTransaction(Transaction.Of([.. saves]))));

        using var rows = store.Read();
        Assert.Equal([3], Assert.Single(rows.ProgressDeltasOf("s")).Content.ToArray());
    }

    private static SubscriptionProgress ProgressIn(RowStore store)
    {
        using var rows = store.Read();
        return SubscriptionProgress.Read(rows.ProgressOf("s", ProgressPart.Position)!);
    }

    private static int DeltasIn(RowStore store)
    {
        using var rows = store.Read();
        return rows.ProgressDeltasOf("s").Count();
    }

    private int StoredFormat() => ProgressRecord.Read(StoredRecords()[0]).Content.Span[0];

    /// <summary>All records of subscriptions as they are on the disk, the position first.</summary>
    private List<byte[]> StoredRecords()
    {
        var folder = _folder.Sub(Path.GetRandomFileName());
        _ = _node.Store.Checkpoint(folder);
        var database = StoreCheckpoint.OpenReadOnly(folder);
        List<byte[]> records = [];
        using (var cursor = new Cursor(database, Family.Meta, snapshot: 0, "progress:"u8, "progress;"u8))
        {
            for (var isFound = cursor.First(); isFound; isFound = cursor.Next())
            {
                records.Add(cursor.Value.ToArray());
            }
        }

        database.Leave();
        return records;
    }

    /// <summary>Subscribes, and has many events wait for a retry.</summary>
    private async Task BeginAsync()
    {
        await _node.SubscribeAsync("""{"claimFor":"1h"}""");
        var puts = Enumerable.Range(0, Waiting).Select(at => $$"""{"op":"put","key":"w{{at}}","value":"v"}""");
        await _node.ExpectAsync(200, "POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        for (var left = Waiting; left > 0; )
        {
            var taken = await _node.TakeAsync(left);
            await _node.FailAsync(taken, "1h");
            left -= taken.Events.Length;
        }
    }

    /// <summary>Finishes one new event, fails one, and returns the claim on a third.</summary>
    private async Task<Taken> WorkAsync()
    {
        for (var count = 0; count < 3; count++)
        {
            await _node.PutAsync($"job{_node.Store.Applied.Revision}", "v");
        }

        await _node.SettleAsync(await _node.TakeAsync(1));
        await _node.FailAsync(await _node.TakeAsync(1), "1h");
        return await _node.TakeAsync(1);
    }
}
