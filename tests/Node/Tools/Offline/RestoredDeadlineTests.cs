using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Tools.Offline;

public sealed class RestoredDeadlineTests
{
    private const long Minute = 60_000;

    [Fact]
    public async Task Restore_keeps_deadlines_unless_a_later_backup_shows_a_renewal()
    {
        using var folder = new TemporaryFolder();
        var (full, more, data) = (folder.Sub("full"), folder.Sub("more"), folder.Sub("data"));
        var savedAt = BackupFiles.Header.CreatedAt;
        using (var store = RowStore.Open(folder.Sub("store")))
        {
            // At minute 100 of the lease clock, lease 1 has 30 minutes left, 2 has 5, and 3 has no saved deadline.
            var grant = new Operation.GrantLease(60 * Minute, Owner: null);
            store.Do(grant);
            store.Do(grant);
            store.Do(grant);
            var clock = new LeaseClock(Epoch: 1, store.Applied.Term, Sequence: 1, 100 * Minute);
            store.DoEncoded(Notes.Encode(new(clock, [new(1, 1, 130 * Minute), new(2, 2, 105 * Minute)])));
            await BackupFiles.FullAsync(store, folder.Sub("copy"), full);

            // Lease 4 is granted at minute 110, and all four still exist at minute 120.
            var later = (savedAt.AddMinutes(10).ToUnixTimeMilliseconds() * 1000) - store.Applied.Time;
            store.DoEncoded(EntryCodec.EncodeTransaction(Transaction.Of(grant)), later);
            using var view = store.Read();
            var header = BackupFiles.Header.At(view.Position, view.OldestRevision) with
            {
                Kind = BackupHeader.Increment,
                Since = 3,
                Files = default,
                CreatedAt = savedAt.AddMinutes(20),
            };
            await using var file = File.Create(more);
            using var writer = new BackupWriter(file);
            await BackupContent.WriteIncrementAsync(writer, header, view, TestContext.Current.CancellationToken);
        }

        string[] words = ["restore", full, more, "--node", "n1", "--data", data, "--keep-deadlines"];
        Assert.Equal(0, await BackupCommand.RunAsync(words, TextWriter.Null, TextWriter.Null));

        await using var restored = await NodeStorage.OpenAsync(data, LostCluster.Members);
        using var rows = restored.Rows.Read();
        Assert.Equal(
            [130, 180, 160, 170],
            Enumerable.Range(1, 4).Select(id => LeaseCheckpoint.DeadlineOf(rows, id, epoch: 2) / Minute)
        );
        Assert.InRange(LeaseClock.Of(rows).Ms, 181 * Minute, long.MaxValue);
    }

    [Fact]
    public async Task Recovery_keeps_deadlines_and_counts_the_outage_only_once()
    {
        using var folder = new TemporaryFolder();
        var data = folder.Sub("n1");
        await LostCluster.MakeAsync(data, "n1", term: 1, entries: 0);
        await using (var old = await NodeStorage.OpenAsync(data, LostCluster.Members))
        {
            // The last entry is from the start of 1970, at minute 100 of the lease clock.
            var grant = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.GrantLease(60 * Minute, null)));
            var clock = new LeaseClock(Epoch: 1, Term: 1, Sequence: 1, 100 * Minute);
            await RevisionRaise.AppendAsync(old.Rows, old.Log, [grant, grant]);
            await RevisionRaise.AppendAsync(old.Rows, old.Log, [Notes.Encode(new(clock, [new(1, 1, 130 * Minute)]))]);
        }

        string[] words = ["--data", data, "--i-accept-data-loss", "--keep-deadlines"];

        // Lease 2 has no saved deadline, so it may have been renewed until the first recovery.
        long? renewed = null;
        for (var epoch = 2; epoch <= 3; epoch++)
        {
            var outage = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
            Assert.Equal(0, await RecoverCommand.RunAsync(words, TextWriter.Null, TextWriter.Null));

            await using var recovered = await NodeStorage.OpenAsync(data, LostCluster.Members);
            using var rows = recovered.Rows.Read();
            Assert.Equal(130 * Minute, LeaseCheckpoint.DeadlineOf(rows, 1, epoch));
            renewed ??= LeaseClock.Of(rows).Ms + (60 * Minute);
            Assert.Equal(renewed, LeaseCheckpoint.DeadlineOf(rows, 2, epoch));
            Assert.InRange(LeaseClock.Of(rows).Ms, outage, outage * 3 / 2);
        }
    }
}
