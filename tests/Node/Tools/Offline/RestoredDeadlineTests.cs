using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Tools.Offline;

public sealed class RestoredDeadlineTests : IDisposable
{
    private const long Day = 86_400_000;

    private readonly TemporaryFolder _folder = new();
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    private string Data => _folder.Sub("data");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Restore_ends_overdue_leases_unless_a_later_backup_shows_a_renewal()
    {
        var (full, more) = (_folder.Sub("full"), _folder.Sub("more"));
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            // At day 100 of the lease clock, the leases 1, 2 and 3 have 50, 5 and 25 days left, and 4 has no deadline.
            var grant = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.GrantLease(60 * Day, Owner: null)));
            Enumerable.Range(1, 4).ToList().ForEach(_ => store.DoEncoded(grant));
            var clock = new LeaseClock(Epoch: 1, store.Applied.Term, Sequence: 1, 100 * Day);
            store.DoEncoded(
                Notes.Encode(new(clock, [new(1, 1, 150 * Day), new(2, 2, 105 * Day), new(3, 3, 125 * Day)]))
            );
            await BackupFiles.FullAsync(store, _folder.Sub("copy"), full, of: DaysAgo(30));

            // Lease 5 is granted at day 110, all five still exist at day 120, and the restore is at day 130.
            store.DoEncoded(grant, later: UnixTime.ToMicroseconds(_now.AddDays(-20)) - store.Applied.Time);
            await BackupFiles.IncrementAsync(store, since: 4, more, of: DaysAgo(10));
        }

        await using var restored = await RestoreAsync(full, more);

        using var rows = restored.Rows.Read();
        Assert.Equal([1, 2, 4, 5], LeaseRecord.All(rows).Select(static lease => lease.Id));
        Assert.Equal(
            [150, 180, 160, 170],
            LeaseRecord.All(rows).Select(lease => LeaseCheckpoint.DeadlineOf(rows, lease.Id, epoch: 2) / Day)
        );
        Assert.Equal(130, LeaseClock.Of(rows).Ms / Day);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Overdue_row_is_deleted_above_the_gap_and_the_others_stay(bool isInIncrement)
    {
        var (full, more) = (_folder.Sub("full"), _folder.Sub("more"));
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.DoEncoded(PutFor("plain", ttlMs: 0), later: UnixTime.ToMicroseconds(_now.AddDays(-2)));
            await BackupFiles.FullAsync(store, _folder.Sub("early"), full, of: DaysAgo(2));
            store.DoEncoded(PutFor("code", Day));
            store.DoEncoded(PutFor("session", 5 * Day));
            await (
                isInIncrement
                    ? BackupFiles.IncrementAsync(store, since: 1, more, of: DaysAgo(2))
                    : BackupFiles.FullAsync(store, _folder.Sub("copy"), full, of: DaysAgo(2))
            );
        }

        await using var restored = await RestoreAsync(isInIncrement ? [full, more] : [full]);

        using var rows = restored.Rows.Read();
        Assert.Equal(["plain", "session"], restored.Rows.Keys(KeyRange.All));
        Assert.Equal("v", restored.Rows.Value("code", revision: rows.Gaps.Last.End));
        var deadline = LeaseCheckpoint.DeadlineOf(rows, restored.Rows.Row("session")!.Lease, epoch: 2);
        Assert.Equal(3, Math.Round((double)(deadline!.Value - LeaseClock.Of(rows).Ms) / Day));
    }

    [Theory, InlineData(EntryFormats.Floor, 190), InlineData(EntryFormats.ClockOfRenewedLeases, 160)]
    public async Task Recovery_ends_overdue_leases_and_counts_the_outage_only_once(int stateVersion, long renewedUntil)
    {
        await LostCluster.MakeAsync(Data, "n1", term: 1, entries: 0);
        await using (var old = await NodeStorage.OpenAsync(Data, LostCluster.Members))
        {
            // The last entry is 30 days old, at day 100 of the lease clock.
            var grant = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.GrantLease(60 * Day, null)));
            var clock = new LeaseClock(Epoch: 1, Term: 1, Sequence: 1, 100 * Day);
            var checkpoint = Notes.Encode(new(clock, [new(1, 1, 140 * Day), new(3, 3, 120 * Day)]));
            var entry = Entries.EntryOf(UnixTime.ToMicroseconds(_now.AddDays(-30)), grant, grant, grant, checkpoint);
            Assert.True(await old.Log.SyncAsync(old.Log.Append(1, LogEntryKind.Command, entry)));
        }

        var members = ClusterConfiguration.Initial(LostCluster.Members).WithStateVersion(stateVersion);
        ConfigurationStore.Replace(LocalDisk.Instance, Data, new ConfigurationAt(0, 0, members));
        string[] words = ["--data", Data, "--i-accept-data-loss"];
        for (var epoch = 2; epoch <= 3; epoch++)
        {
            Assert.Equal(0, await RecoverCommand.RunAsync(words, TextWriter.Null, TextWriter.Null));

            await using var recovered = await NodeStorage.OpenAsync(Data, LostCluster.Members);
            using var rows = recovered.Rows.Read();
            Assert.Equal([1, 2], LeaseRecord.All(rows).Select(static lease => lease.Id));
            Assert.Equal(140 * Day, LeaseCheckpoint.DeadlineOf(rows, 1, epoch));

            // Lease 2 has no saved deadline, so it was being renewed. Only a newer log shows until when.
            Assert.Equal(renewedUntil, LeaseCheckpoint.DeadlineOf(rows, 2, epoch) / Day);
            Assert.Equal(130, LeaseClock.Of(rows).Ms / Day);
        }
    }

    private static byte[] PutFor(string key, long ttlMs)
    {
        var put = new Operation.Put("kv", Entries.Bytes(key), Entries.Bytes("v"), null, new LeaseChoice(Id: 0, ttlMs));
        return EntryCodec.EncodeTransaction(Transaction.Of(put));
    }

    private BackupHeader DaysAgo(int days) => BackupFiles.Header with { CreatedAt = _now.AddDays(-days) };

    private async Task<NodeStorage> RestoreAsync(params string[] files)
    {
        using var error = new StringWriter();
        string[] words = ["restore", .. files, "--node", "n1", "--data", Data];
        Assert.True(await BackupCommand.RunAsync(words, TextWriter.Null, error) == 0, error.ToString());
        return await NodeStorage.OpenAsync(Data, LostCluster.Members);
    }
}
