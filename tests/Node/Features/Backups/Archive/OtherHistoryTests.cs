using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Backups.Age;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Archive.ArchivingNode;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>
/// A folder has the backups of an earlier history, and a later one has the same names. Unless a test sets history ids,
/// neither has drawn one, as in 0.3.0.
/// </summary>
public sealed class OtherHistoryTests : IAsyncLifetime
{
    private static readonly BackupSchedule _plain = new(TimeSpan.FromMilliseconds(20), Keep: 1, Increments: 2);

    private readonly TemporaryFolder _folder = new();
    private readonly FolderStore _store;
    private ArchivingNode _earlier = null!;
    private ArchivingNode _later = null!;

    public OtherHistoryTests() => _store = new FolderStore(Backups);

    private string Backups => _folder.Sub("backups");

    public async ValueTask InitializeAsync()
    {
        _earlier = await CreateAsync();
        _later = await CreateAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _earlier.DisposeAsync();
        await _later.DisposeAsync();
        _store.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Restore_that_stops_inside_a_foreign_file_fails_without_ids()
    {
        await BackUpAsync(_earlier, _plain with { Increments = 0 }, rows: 1);
        var since = (await WriteAsync(_later, rows: 1)).Revision;
        await WriteAsync(_later, rows: 2);
        using var segment = _later.Node.Backups.PrepareSegment(since, DateTimeOffset.UtcNow);
        await using (var file = File.Create(Path.Combine(Backups, segment.FileName)))
        {
            await segment.WriteAsync(file, TestContext.Current.CancellationToken);
        }

        var data = _folder.Sub("data");
        var restore = await RunAsync("restore", Backups, "--data", data, "--node", "r", $"--to-revision={since + 1}");
        restore.Fails(ExitCode.Corrupt, $"{segment.FileName} does not continue");
        Assert.False(Directory.Exists(data));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Earlier_files_stay_when_segments_or_encryption_are_added(bool encrypts)
    {
        Needs.ChaCha20();
        var files = await BackUpAsync(_earlier, _plain, rows: 2);
        _later.SetHistoryId(2);
        await BackUpAsync(_later, _plain, rows: 3);

        File.WriteAllText(_folder.Sub("recipients"), AgeFiles.PublicKey);
        var changed = encrypts
            ? _plain with
            {
                Encryption = new(_folder.Sub("recipients"), _folder.Path),
            }
            : _plain with
            {
                IsArchive = true,
                ArchiveEvery = _plain.Every,
            };
        await BackUpAsync(_later, changed, rows: 1);
        Assert.All(files, file => Assert.True(File.Exists(file), file));
    }

    [Fact]
    public async Task Archive_of_lost_writes_is_refused_after_a_restart_too()
    {
        await SetBackAsync();
        var files = Directory.GetFiles(Backups);
        for (var start = 0; start < 2; start++)
        {
            _later.Start(_store);
            await _later.UntilAsync(report => (report.Error ?? report.Newest?.Name) is not null);
            await _later.StopAsync();
            Assert.Contains("writes that this cluster has lost", _later.Report.Error, StringComparison.Ordinal);
            await WriteAsync(_later, rows: 5);
        }

        Assert.Equal(files, Directory.GetFiles(Backups));
    }

    [Fact]
    public async Task Node_that_was_set_back_unnoticed_begins_a_new_set()
    {
        await SetBackAsync();
        var files = Directory.GetFiles(Backups);
        await WriteAsync(_later, rows: 5);
        await BackUpAsync(_later, Continuous with { Every = _plain.Every, Keep = 1 }, rows: 0);

        Assert.All(files, file => Assert.True(File.Exists(file), file));
        Assert.Contains(_later.Log.Lines, line => line.Contains("from another incarnation", StringComparison.Ordinal));
        (await VerifyAsync()).Reaches(_later.Node.Store.Applied);
        var lost = _earlier.Node.Store.Applied;
        (await VerifyAsync($"--to-revision={lost.Revision}")).Reaches(lost);
    }

    [Fact]
    public async Task Backups_from_before_the_history_id_never_join_the_earlier_history()
    {
        var files = await BackUpAsync(_earlier, _plain, rows: 2);
        await BackUpAsync(_later, _plain, rows: 0);
        await BackUpAsync(_later, _plain, rows: 5);
        var owner = _earlier.Node.Backups.Owner;
        (await VerifyAsync($"--history={owner.History}-{owner.ClusterId}")).Reaches(_earlier.Node.Store.Applied);
        (await VerifyAsync($"--history={owner.History}-branch-{_later.Node.Backups.Branch}")).Reaches(
            _later.Node.Store.Applied
        );

        _later.SetHistoryId(2);
        await BackUpAsync(_later, _plain, rows: 1);
        Assert.All(files, file => Assert.True(File.Exists(file), file));
        Assert.Equal(2, (await RunAsync("list", Backups, "--json")).Json.GetProperty("histories").GetArrayLength());
        (await VerifyAsync($"--history={owner.History}-{2:x16}")).Reaches(_later.Node.Store.Applied);
    }

    [Theory, InlineData(1, 1), InlineData(2, 2)]
    public async Task Backup_without_an_id_joins_those_with_its_first_write(int firstWrite, int histories)
    {
        Directory.CreateDirectory(Backups);
        await SaveAsync(firstWriteTime: 1);
        _later.SetHistoryId(2);
        await SaveAsync(firstWrite);

        var list = await RunAsync("list", Backups, "--json");

        Assert.Equal(histories, list.Json.GetProperty("histories").GetArrayLength());

        async Task SaveAsync(long firstWriteTime)
        {
            var shown = _later.Node.Consensus.Shown;
            _later.Node.Consensus.Shown = status => shown(status) with { FirstWriteTime = firstWriteTime };
            await WriteAsync(_later, rows: 1);
            using var backup = await _later.Node.Backups.PrepareFullAsync(TestContext.Current.CancellationToken);
            await using var file = File.Create(Path.Combine(Backups, backup.FileName));
            await backup.WriteAsync(file, TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public async Task Cluster_without_an_id_that_has_passed_the_earlier_one_spares_it()
    {
        var files = await BackUpAsync(_earlier, _plain, rows: 2);
        await BackUpAsync(_later, _plain, rows: 5);
        Assert.All(files, file => Assert.True(File.Exists(file), file));
        (await VerifyAsync()).Fails(ExitCode.Usage, "choose one with --history");
    }

    [Fact]
    public async Task Second_rollback_begins_another_branch_than_the_first()
    {
        await using var third = await CreateAsync();
        await BackUpAsync(_earlier, _plain, rows: 5);
        await BackUpAsync(_later, _plain, rows: 3);
        await BackUpAsync(third, _plain, rows: 1);
        var history = $"--history={third.Node.Backups.Owner.History}-branch-{third.Node.Backups.Branch}";

        (await VerifyAsync(history)).Reaches(third.Node.Store.Applied);
    }

    [Fact]
    public async Task Node_without_a_journal_adopts_the_files_of_its_history()
    {
        var files = await BackUpAsync(_earlier, _plain, rows: 1);
        File.Delete(_earlier.Journal);
        await BackUpAsync(_earlier, _plain, rows: 1);
        Assert.DoesNotContain(files, File.Exists);
    }

    private static async Task<AppliedPosition> WriteAsync(ArchivingNode node, int rows)
    {
        for (var row = 0; row < rows; row++)
        {
            await node.Node.PutAsync($"{Guid.NewGuid():n}", "value");
        }

        return node.Node.Store.Applied;
    }

    /// <summary>Writes rows, and runs a schedule until it has removed one of the backups that have them.</summary>
    /// <returns>The files in the folder afterwards.</returns>
    private async Task<string[]> BackUpAsync(ArchivingNode node, BackupSchedule schedule, int rows)
    {
        var revision = (await WriteAsync(node, rows)).Revision;
        node.Start(_store, schedule);
        await node.UntilAsync(report => report.Newest?.Revision == revision);
        var first = node.Report.Newest!.Address;
        await node.UntilAsync(_ => !File.Exists(first));
        var second = node.Report.Newest!.Address;
        await node.UntilAsync(report => report.Newest!.Address != second);
        await node.StopAsync();
        return Directory.GetFiles(Backups);
    }

    /// <summary>Makes the later node a copy of the earlier one, which then archives further writes.</summary>
    private async Task SetBackAsync()
    {
        _earlier.SetHistoryId(1);
        _later.SetHistoryId(1);
        _earlier.Start(_store);
        await _earlier.CatchUpAsync();
        File.Copy(_earlier.Journal, _later.Journal);
        await _earlier.ArchiveAsync("a");
        await _earlier.ArchiveAsync("b");
        await _earlier.StopAsync();
    }

    private Task<CommandRun> VerifyAsync(params string[] words) =>
        RunAsync(["verify", Backups, "--json", "--scratch", _folder.Path, .. words]);
}
