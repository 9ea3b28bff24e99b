using System.Text.Json;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>When a restore or a recovery raises the revision, and how far.</summary>
public sealed class RevisionRaiseTests : IDisposable
{
    private const long Second = 1_000_000;

    private readonly TemporaryFolder _folder = new();

    public static TheoryData<bool, string[], bool> Cases =>
        new()
        {
            { false, [], false },
            { false, ["--raise-revision"], true },
            { true, [], true },
            { true, ["--keep-revision"], false },
        };

    private string Data => _folder.Sub("data");

    public void Dispose() => _folder.Dispose();

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Restore_raises_for_etcd_clients_unless_an_option_decides(bool isUsed, string[] words, bool raises)
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.Do(Entries.Put("row/1", "1"));
            await BackupFiles.FullAsync(store, _folder.Sub("copy"), _folder.Sub("full"));

            // etcd's clients came after the full backup.
            store.Do(Entries.Put("row/2", "1"));
            using var view = store.Read();
            var header = BackupFiles.Header.At(view.Position, view.OldestRevision) with
            {
                Kind = BackupHeader.Increment,
                Since = 1,
                Files = default,
                EtcdClients = isUsed,
            };
            await using var file = File.Create(_folder.Sub("more"));
            using var writer = new BackupWriter(file);
            await BackupContent.WriteIncrementAsync(writer, header, view, TestContext.Current.CancellationToken);
        }

        await CheckAsync(
            BackupCommand.RunAsync,
            ["restore", _folder.Sub("full"), _folder.Sub("more"), "--node", "n1", .. words],
            isUsed,
            raises
        );
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Recovery_raises_for_etcd_clients_unless_an_option_decides(
        bool isUsed,
        string[] words,
        bool raises
    )
    {
        await LostCluster.MakeAsync(Data, "n1", term: 3, entries: 2);
        if (isUsed)
        {
            // As after a kill: the log has the note, and the rows don't.
            await using var lost = await NodeStorage.OpenAsync(Data, LostCluster.Members);
            var note = EntryCodec.ComposeEntry(
                default(RequestId),
                1,
                EntryCodec.EncodeTransaction(Notes.RecordEtcdClients)
            );
            Assert.True(await lost.Log.SyncAsync(lost.Log.Append(3, LogEntryKind.Command, note)));
        }

        await CheckAsync(RecoverCommand.RunAsync, ["--i-accept-data-loss", .. words], isUsed, raises);
    }

    [Fact]
    public async Task Raising_and_keeping_together_are_rejected()
    {
        using var error = new StringWriter();
        Assert.Equal(
            ExitCode.Usage,
            await RecoverCommand.RunAsync(
                ["--data", Data, "--raise-revision", "--keep-revision"],
                TextWriter.Null,
                error
            )
        );
        Assert.Contains("can't be combined", error.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(100)]
    [InlineData(Operation.Compact.HighestRaise)]
    public void A_second_restore_of_one_backup_passes_all_that_the_first_can_reach(long revision)
    {
        var saved = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
        var position = new AppliedPosition(1, 1, revision, default, saved.ToUnixTimeSeconds() * Second);

        var first = RevisionRaise.TargetOf(position, saved.AddSeconds(10));
        Assert.True(first >= revision + (10 * Second));
        Assert.True(RevisionRaise.TargetOf(position, saved.AddSeconds(15)) >= first + (5 * Second));
        Assert.True(
            RevisionRaise.TargetOf(position, DateTimeOffset.UnixEpoch.AddDays(1)) >= revision + (1000 * Second)
        );
    }

    private async Task CheckAsync(
        Func<string[], TextWriter, TextWriter, Task<int>> run,
        string[] words,
        bool isUsed,
        bool raises
    )
    {
        using var output = new StringWriter();
        Assert.True(await run([.. words, "--data", Data, "--json"], output, output) == ExitCode.Ok, output.ToString());
        Assert.Equal(raises, JsonElement.Parse(output.ToString()).TryGetProperty("raisedTo", out var told));

        await using var storage = await NodeStorage.OpenAsync(Data, LostCluster.Members);
        while (!raises && storage.Rows.Applied.Index < storage.Log.LastIndex)
        {
            // A node applies the rest of its log when it starts.
            var entry = storage.Log.Read(storage.Rows.Applied.Index + 1, storage.Log.LastIndex, 1 << 20)[0];
            _ = storage.Rows.Apply(entry.Index, entry.Term, entry.Payload);
        }

        using var rows = storage.Rows.Read();
        Assert.Equal(
            raises ? (told.GetInt64(), told.GetInt64()) : (2, 0),
            (rows.Position.Revision, rows.OldestRevision)
        );
        Assert.Equal((2, isUsed), (rows.SizeOf("kv").Rows, Notes.HasEtcdClients(rows)));
        Assert.Equal(storage.Log.LastIndex, rows.Position.Index);
    }
}
