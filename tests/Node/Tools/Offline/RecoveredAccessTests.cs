using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Tools.Offline.AccessWorld;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>A recovery disables what an archive, a backup or another directory shows as changed or gone.</summary>
public sealed class RecoveredAccessTests : IDisposable
{
    private const string Accept = "--i-accept-data-loss";

    private readonly AccessWorld _world = new();
    private readonly AccessWorld.Cluster _live;

    public RecoveredAccessTests() => _live = _world.Start().Write(Tokens("kept leaked"));

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public async Task Revocation_in_a_backup_after_the_snapshot_disables(bool isNodesArchive)
    {
        var snapshot = await SnapshotAsync("n1", archive: isNodesArchive ? _world.Archive : null);
        await _live.SaveAsync();
        _live.Header = _live.Header with { RequiresClientCertificates = true };
        var later = await _live.SaveChangeAsync(Revoke("leaked"), Token("attacker"));
        string[] words = isNodesArchive ? ["--data", snapshot] : ["--data", snapshot, "--backups", later];

        var shown = await RunAsync(words);
        var recovered = _world.Open(snapshot, await RunAsync([.. words, Accept, "--json"]));

        Assert.Contains("raftctl token enable leaked", shown.Output, StringComparison.Ordinal);
        Assert.Contains("revocations are known up to revision 2, ", shown.Output, StringComparison.Ordinal);
        Assert.Equal(("kept", true), (recovered.Enabled(), recovered.Protection.TlsClientRequired));
    }

    [Fact]
    public async Task Revocation_in_the_rows_of_an_unusable_directory_disables()
    {
        var behind = await SnapshotAsync("n1");
        _live.Write(Revoke("leaked"));
        var ahead = await SnapshotAsync("n2");
        Directory.Delete(Path.Combine(ahead, LogFolder.Name), recursive: true);

        var recovered = _world.Open(behind, await RunAsync("--data", $"{behind},{ahead}", Accept, "--json"));

        Assert.Equal(("kept", 2L), (recovered.Enabled(), recovered.KnownUpTo));
    }

    [Fact]
    public async Task Lost_archive_only_warns_but_a_mistyped_one_changes_nothing()
    {
        var snapshot = await SnapshotAsync("n1", archive: _world.NewPath());

        (await RunAsync("--data", snapshot, Accept, "--backups", _world.NewPath())).Fails(3, "does not exist");
        var recovered = _world.Open(snapshot, await RunAsync("--data", snapshot, Accept, "--json"));

        Assert.Equal(("kept leaked", true, 2), (recovered.Enabled(), recovered.IsIncomplete, recovered.Header.Epoch));
        Assert.Contains("REVOKED TOKENS MAY WORK AGAIN", recovered.Run.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData("2:0"), InlineData("2:1")]
    public async Task Later_restore_sees_what_a_recovery_with_a_skip_has_revoked(string skip)
    {
        _live.Work(compacts: false, writes: 1).Write(Token("shifted"));
        var (snapshot, full) = (await SnapshotAsync("n1", applied: 1), await _live.SaveAsync());
        var recovered = _world.Open(snapshot, await RunAsync("--data", snapshot, Accept, "--skip-entry", skip));
        await recovered.Write(Revoke("leaked"), Revoke("shifted")).Work(compacts: true).SaveAsync();

        Assert.Equal("kept", (await _world.RestoreAsync(full)).Enabled());
    }

    private static async Task<CommandRun> RunAsync(params string[] words)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var code = await RecoverCommand.RunAsync(words, output, error);
        return new CommandRun(code, output.ToString(), error.ToString());
    }

    /// <summary>Makes the data directory of a node that has the live cluster's log up to now.</summary>
    private async Task<string> SnapshotAsync(string node, string? archive = null, int applied = int.MaxValue)
    {
        var data = _world.NewPath();
        await LostCluster.MakeAsync(data, node, term: 1, entries: 0);
        await using (var storage = await NodeStorage.OpenAsync(data, LostCluster.Members))
        {
            storage.Folders.EndRebuild();
            _live.Log.ForEach(entry => storage.Log.Append(term: 1, LogEntryKind.Command, entry));
            Assert.True(await storage.Log.SyncAsync(_live.Log.Count));
            RowReplay.Apply(storage.Rows, storage.Log, last: Math.Min(applied, _live.Log.Count));
        }

        await using var running = await TestNode.LeaderAsync();
        var start = LastStart.Of(running.Services.Options with { BackupFolder = archive });
        var file = Path.Combine(data, DataFolder.IdentityName);
        File.WriteAllBytes(file, (NodeIdentity.Read(File.ReadAllBytes(file))! with { LastStart = start }).ToJson());
        return data;
    }
}
