using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>A token's revocation was applied but not flushed when the node crashed, and no leader follows.</summary>
public sealed class CrashedRevocationTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private string Data => _folder.Sub("n1");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Start_replays_the_log_up_to_the_revocation_and_no_further()
    {
        await CrashAsync();
        for (var start = 0; start < 2; start++)
        {
            await using var storage = await OpenAsync();

            Assert.Equal((1, 3), (storage.Rows.Persisted.Index, storage.Rows.Applied.Index));
            Assert.Equal("new", await AcceptedAsync(storage));
            storage.Rows.Abandon();
        }
    }

    [Fact]
    public async Task Node_without_its_log_accepts_no_token_until_it_has_caught_up()
    {
        var entries = await CrashAsync();
        Directory.Delete(Path.Combine(Data, LogFolder.Name), recursive: true);
        await (await OpenAsync()).DisposeAsync();
        await using var storage = await OpenAsync();

        storage.Rows.Apply(2, 1, entries[1]);
        Assert.Equal("", await AcceptedAsync(storage));

        storage.Rows.Apply(3, 1, entries[2]);
        Assert.Equal("new", await AcceptedAsync(storage));
    }

    [Fact]
    public async Task Recovery_without_a_log_repeats_the_changes_of_tokens()
    {
        await CrashAsync();
        Array.ForEach(Directory.GetFiles(Path.Combine(Data, LogFolder.Name), "*.log"), File.Delete);
        await (await OpenAsync()).DisposeAsync();
        using var said = new StringWriter();

        string[] words = ["--data", Data, "--i-accept-data-loss", "--skip-entry", "1"];
        var code = await RecoverCommand.RunAsync(words, said, said);

        Assert.True(code == 0, said.ToString());
        await using var storage = await OpenAsync();
        Assert.Equal("new", await AcceptedAsync(storage));
    }

    [Fact]
    public async Task Skipping_a_corrupt_revocation_keeps_the_token_revoked()
    {
        await CrashAsync();
        SalvageTests.FlipEntry(Data, 3);
        using var said = new StringWriter();

        string[] words = ["--data", Data, "--i-accept-data-loss", "--skip-entry", "3,4"];
        var code = await RecoverCommand.RunAsync(words, said, said);

        Assert.True(code == 0, said.ToString());
        await using var storage = await OpenAsync();
        Assert.Equal("new", await AcceptedAsync(storage));
    }

    [Fact]
    public async Task Skipping_a_flushed_revocation_keeps_the_token_revoked()
    {
        await CrashAsync();
        await (await OpenAsync()).DisposeAsync();
        Assert.Empty(Directory.GetFiles(Data, "access.journal", SearchOption.AllDirectories));
        using var said = new StringWriter();

        string[] words = ["--data", Data, "--i-accept-data-loss", "--skip-entry", "3,4"];
        var code = await RecoverCommand.RunAsync(words, said, said);

        Assert.True(code == 0, said.ToString());
        await using var storage = await OpenAsync();
        Assert.Equal("new", await AcceptedAsync(storage));
    }

    private static Operation.Put Create(string name) =>
        new(
            SystemTables.Tokens,
            Bytes(name),
            new TokenRow(Right.Read, [], [.. TokenRow.HashOf("secret")]).ToJson(),
            SystemTables.ContentType
        );

    private async Task<string> AcceptedAsync(NodeStorage storage)
    {
        await using var node = await TestNode.LeaderAsync();
        await File.WriteAllTextAsync(_folder.Sub("admin"), new string('a', 40), TestContext.Current.CancellationToken);
        var admins = AdminTokens.Open(_folder.Sub("admin"), node.Time, NullLogger.Instance);
        var callers = new Authenticator(admins, storage.Rows, node.Services.Gate, node.Time, node.Consensus);
        string[] names = ["old", "new"];
        return string.Join(' ', names.Where(name => callers.Find(new Credentials("", name)) is not null));
    }

    private Task<NodeStorage> OpenAsync() => NodeStorage.OpenAsync(Data, LostCluster.Members, segmentBytes: 1 << 16);

    private async Task<byte[][]> CrashAsync()
    {
        Operation[] changes =
        [
            Create("old"),
            Create("new"),
            new Operation.Delete(SystemTables.Tokens, Bytes("old")),
            Create("old"),
        ];
        var entries = Array.ConvertAll(changes, one => EntryOf(1, EntryCodec.EncodeTransaction(Transaction.Of(one))));
        var members = ClusterConfiguration.Initial(LostCluster.Members).WithStateVersion(EntryCodec.Format);
        await LostCluster.MakeAsync(Data, "n1", term: 1, entries: 0);
        await using (var storage = await OpenAsync())
        {
            storage.Folders.EndRebuild();
            Array.ForEach(entries, entry => storage.Log.Append(1, LogEntryKind.Command, entry));
            Assert.True(await storage.Log.SyncAsync(entries.Length));
            storage.Configurations.StoreCommitted(new ConfigurationAt(Index: 1, Term: 1, members));
            RowReplay.Apply(storage.Rows, storage.Log, last: 1);
            storage.Rows.Flush();
            RowReplay.Apply(storage.Rows, storage.Log, last: 3);
            storage.Rows.Abandon();
        }

        return entries;
    }
}
