using System.Security.Cryptography;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary><c>recover</c> on folders that are all damaged, or that all have an entry that can't be applied.</summary>
public sealed class SalvageTests : IDisposable
{
    private const int Last = 200;
    private const int SegmentBytes = 1 << 16;

    private readonly TemporaryFolder _folder = new();

    private string[] Folders => [_folder.Sub("n1"), _folder.Sub("n2"), _folder.Sub("n3")];

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Entries_that_fail_are_named_and_left_out_only_on_request()
    {
        await MakeAsync(190, 195);
        await IsRejectedAsync("use --skip-entry 190;");
        await IsRejectedAsync("use --skip-entry 190,195;", "--skip-entry", "190");
        await IsRejectedAsync("there is no entry 201", "--skip-entry", "201");
        await IsRejectedAsync("already applied to the rows in every directory", "--skip-entry", "5");

        var said = await RecoversAllButAsync(190, 195);

        Assert.Contains("LEFT OUT   entry 195 of term 1", said, StringComparison.Ordinal);
        Assert.DoesNotContain("WARNING", said, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Leaving_out_an_entry_that_a_node_has_applied_warns()
    {
        await MakeAsync();
        var said = await RecoversAllButAsync(165);
        Assert.Contains("WARNING: a node has applied entry 165", said, StringComparison.Ordinal);
        Assert.Contains("row/165", said, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, false, 0)]
    [InlineData(false, true, 0)]
    [InlineData(true, true, 1)]
    [InlineData(false, false, 3)]
    public async Task Flips_at_different_places_and_rebuilds_lose_no_row(bool inRows, bool inLogs, int rebuilds)
    {
        await MakeAsync();
        foreach (var (at, data) in Folders.Index())
        {
            if (inRows)
            {
                BitRot.FlipRows(Path.Combine(data, "store"), (at + 1) / 5.0);
            }

            if (inLogs)
            {
                FlipEntry(data, 180 + (at * 5));
            }

            await RebuildAsync(data, rebuilds);
        }

        var said = await RecoversAllButAsync();
        Assert.Equal(rebuilds > 0, said.Contains("damaged.1", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Rows_that_are_sound_nowhere_make_no_empty_cluster()
    {
        await MakeAsync();
        foreach (var data in Folders)
        {
            BitRot.FlipRows(Path.Combine(data, "store"), 0.001);
            await RebuildAsync(data, times: 1);
        }

        await IsRejectedAsync("is corrupt in every data directory");

        Directory.Delete(Folders[0], recursive: true);
        await LostCluster.MakeAsync(Folders[0], "n1", term: 1, entries: 0);
        await IsRejectedAsync("the new cluster would be empty");
    }

    [Fact]
    public async Task Entry_that_is_sound_nowhere_can_be_left_out()
    {
        await MakeAsync();
        Array.ForEach(Folders, data => FlipEntry(data, 180));
        await IsRejectedAsync("entry 180 is missing from all logs");
        await IsRejectedAsync("use --skip-entry 180");
        await RecoversAllButAsync(180);
    }

    [Theory, Long]
    [InlineData("note", 3, 1)]
    [InlineData("note", 3, 20)]
    [InlineData("doc", 2, 1)]
    public async Task Estimate_lets_no_lost_race_win(string skipped, int stale, int races)
    {
        var data = Folders[0];
        await LostCluster.MakeAsync(data, "n1", term: 1, entries: 1);
        var last = stale + 1 + races;
        await using (var storage = await NodeStorage.OpenAsync(data, LostCluster.Members, false, SegmentBytes))
        {
            storage.Folders.EndRebuild();
            for (var index = 2; index <= last; index++)
            {
                var when = index > stale + 1 ? Precondition.RevisionIn(stale) : Precondition.None;
                var put = Entries.Put(index == 2 ? skipped : "doc", $"{index}", when);
                storage.Log.Append(1, LogEntryKind.Command, Entries.Entry(index, put));
                Assert.True(await storage.Log.SyncAsync(index));
            }
        }

        new CommitMarker(LocalDisk.Instance, data).Write(last, term: 1);
        FlipEntry(data, 2);

        // With one revision fewer, the stale condition would match.
        await IsRejectedAsync("entry 2 may have made 0 or 1 revisions", "--skip-entry", "2");
        await IsRejectedAsync("entry 2 may have made", "--skip-entry", "2,3");

        var (_, said) = await RunAsync(["--skip-entry", "2:1"]);
        Assert.Contains($"; {races} later", said, StringComparison.Ordinal);
        await using var recovered = await NodeStorage.OpenAsync(data, LostCluster.Members);
        Assert.Equal($"{stale + 1}", recovered.Rows.Value("doc"));
    }

    [Theory, Long]
    [InlineData(1, true, "2", "1 (estimated); 0 later", "9")]
    [InlineData(1, true, "2", "rejected because of entry 2 may now succeed", "9")]
    [InlineData(3, true, "2", "3 (estimated); 0 later", "9")]
    [InlineData(40, false, "2", "40; 0 later", "9")]
    [InlineData(40, true, "2:40", "40; 0 later", "9")]
    [InlineData(40, true, "2:0", "WARNING: without entry 2, 6 later transactions fail", "3")]
    public async Task Skipped_entry_keeps_its_revisions_or_the_loss_is_counted(
        int puts,
        bool isCorrupt,
        string skip,
        string report,
        string balance
    )
    {
        var data = Folders[0];
        await LostCluster.MakeAsync(data, "n1", term: 1, entries: 1);
        await using (var storage = await NodeStorage.OpenAsync(data, LostCluster.Members, false, SegmentBytes))
        {
            storage.Folders.EndRebuild();
            storage.Log.Append(
                1,
                LogEntryKind.Command,
                Entries.Entry(2, [.. Enumerable.Repeat(Entries.Put("note"), puts)])
            );
            for (var index = 3; index <= 9; index++)
            {
                var when = index == 3 ? Precondition.None : Precondition.RevisionIn(puts + index - 2);
                storage.Log.Append(
                    1,
                    LogEntryKind.Command,
                    Entries.Entry(index, Entries.Put("balance", $"{index}", when))
                );
                Assert.True(await storage.Log.SyncAsync(index));
            }
        }

        new CommitMarker(LocalDisk.Instance, data).Write(index: 9, term: 1);
        if (isCorrupt)
        {
            FlipEntry(data, 2);
        }

        Assert.Contains(report, (await RunAsync(["--skip-entry", skip])).Said, StringComparison.Ordinal);
        await using var recovered = await NodeStorage.OpenAsync(data, LostCluster.Members);
        Assert.Equal((balance, null), (recovered.Rows.Value("balance"), recovered.Rows.Value("note")));
    }

    [Theory, InlineData("1:1", 4, true), InlineData("1:2", 0, true), InlineData("1:2", 0, false)]
    public async Task Later_leaderless_table_loses_its_rows_only_on_request(string skip, long fork, bool wasServed)
    {
        const string Definition = """{"key":"given","leaderless":{}}""";
        var data = Folders[0];
        await LostCluster.MakeAsync(data, "n1", term: 1, entries: 1);
        await using (var storage = await NodeStorage.OpenAsync(data, LostCluster.Members, false, SegmentBytes))
        {
            storage.Folders.EndRebuild();
            Append(Entries.Put("gone", Definition, table: SystemTables.Tables));
            Append(Entries.Delete("gone", table: SystemTables.Tables));
            Append(Entries.Put("kept", Definition, table: SystemTables.Tables));
            Assert.True(await storage.Log.SyncAsync(4));

            void Append(Command command) => storage.Log.Append(1, LogEntryKind.Command, Entries.Entry(2, command));
        }

        Directory.CreateDirectory(Path.Combine(data, LocalReplica.FolderName));
        new ServedTables(data).Add(wasServed ? [2, 4] : []);
        string[] words = ["--skip-entry", skip];
        if (fork == 0 && wasServed)
        {
            await IsRejectedAsync("With --accept-empty-tables", words);
            words = [.. words, "--accept-empty-tables"];
        }

        var (code, said) = await RunAsync(words);

        Assert.True(code == ExitCode.Ok, said);
        Assert.Equal(fork, Ancestry.Load(data)!.Ancestors[0].Fork);
        Assert.Equal(fork == 0, said.Contains("may have shifted: kept.", StringComparison.Ordinal));
    }

    [Fact]
    public async Task End_of_the_log_that_is_sound_nowhere_can_be_left_out()
    {
        await MakeAsync();
        Array.ForEach(Folders, data => FlipEntry(data, Last));
        await IsRejectedAsync("accept the loss with --skip-entry 200");
        Assert.Contains("LEFT OUT", await RecoversAllButAsync(Last), StringComparison.Ordinal);
    }

    [Theory, Long, InlineData("stopped"), InlineData("restarted"), InlineData("interrupted")]
    public async Task Rows_without_any_log_are_recovered_on_request(string state)
    {
        await MakeAsync();
        foreach (var data in Folders)
        {
            Directory.Delete(Path.Combine(data, "log"), recursive: true);
            if (state == "restarted")
            {
                await (await NodeStorage.OpenAsync(data, LostCluster.Members, false, SegmentBytes)).DisposeAsync();
            }
        }

        await IsRejectedAsync("accept the loss with --skip-entry 171");
        if (state == "interrupted")
        {
            var obstacle = Directory.CreateDirectory(Path.Combine(Folders[2], "store.current.new"));
            Assert.NotEqual(ExitCode.Ok, (await RunAsync(["--skip-entry", "171"])).Code);
            obstacle.Delete();
        }

        var (code, said) = await RunAsync(["--skip-entry", "171"]);

        Assert.True(code == ExitCode.Ok, said);
        Assert.DoesNotMatch("was in term 0|from the logs", said);
        await using var storage = await NodeStorage.OpenAsync(Folders[2], LostCluster.Members);
        Assert.Null(storage.RebuildReason);
        Assert.Equal(1, storage.Votes.Term);
        Assert.All(Enumerable.Range(1, 170), row => Assert.Equal(ValueOf(row), storage.Rows.Value($"row/{row:d3}")));
    }

    [Fact]
    public async Task Interrupted_recovery_lets_no_node_start_and_can_be_repeated()
    {
        await MakeAsync(190);

        // The pointer to the new rows is written after the new identity, and fails here.
        var obstacle = Directory.CreateDirectory(Path.Combine(Folders[2], "store.current.new"));
        Assert.NotEqual(ExitCode.Ok, (await RunAsync(["--skip-entry", "190"])).Code);
        obstacle.Delete();

        Assert.Contains("half recovered", Start(Folders[2]), StringComparison.Ordinal);
        await RecoversAllButAsync(190);
        Assert.Null(Start(Folders[2]));

        static string? Start(string data)
        {
            Assert.Null(DataFolder.Open(data, out var folder));
            using (folder)
            {
                return folder!.Claim(folder.Identity, SpecifiedOptions.All)?.ToString();
            }
        }
    }

    private static string ValueOf(int index) => new Random(index).GetHexString(1000);

    internal static void FlipEntry(string data, long index)
    {
        var log = Path.Combine(data, "log");
        var record = LogInspector.Read(log).OfType<LogFinding.Written>().Single(one => one.Entry.Index == index);
        BitRot.Flip(Path.Combine(log, record.File), record.Offset + 12);
    }

    private static async Task RebuildAsync(string data, int times)
    {
        for (; times > 0; times--)
        {
            await using var storage = await NodeStorage.OpenAsync(data, LostCluster.Members, true, SegmentBytes);
        }
    }

    /// <summary>Makes folders with truncated logs, whose rows stand at the entries 150, 160 and 170.</summary>
    private async Task MakeAsync(params int[] broken)
    {
        foreach (var (at, data) in Folders.Index())
        {
            await LostCluster.MakeAsync(data, Path.GetFileName(data), term: 1, entries: 0);
            await using var storage = await NodeStorage.OpenAsync(data, LostCluster.Members, false, SegmentBytes);
            storage.Folders.EndRebuild();
            for (var index = 1; index <= Last; index++)
            {
                var entry = Entries.Entry(index, Entries.Put($"row/{index:d3}", ValueOf(index)));
                storage.Log.Append(1, LogEntryKind.Command, broken.Contains(index) ? [.. entry, 0] : entry);
                Assert.True(index is < 175 or (> 191 and < Last) || await storage.Log.SyncAsync(index));
            }

            RowReplay.Apply(storage.Rows, storage.Log, 150 + (at * 10));
            storage.Log.DropBefore(140);
            await Eventually.HoldsAsync("the log is truncated", () => storage.Log.FirstIndex > 1);
        }
    }

    private async Task IsRejectedAsync(string because, params string[] words)
    {
        var before = Files();
        var (code, said) = await RunAsync(words);
        Assert.Contains(because, said, StringComparison.Ordinal);
        Assert.Equal(ExitCode.DataFolder, code);
        Assert.Equal(before, Files());
    }

    private async Task<string> RecoversAllButAsync(params int[] skipped)
    {
        var (code, said) = await RunAsync(skipped is [] ? [] : ["--skip-entry", string.Join(',', skipped)]);
        Assert.True(code == ExitCode.Ok, said);
        var data = Folders.Single(one => Directory.Exists(Path.Combine(one, "before-epoch-2")));
        await using var storage = await NodeStorage.OpenAsync(data, LostCluster.Members);
        Assert.Null(storage.RebuildReason);
        var last = skipped.Contains(Last) ? Last - 1 : Last;

        // Two more entries skip revisions, and record the fork.
        Assert.Equal((last + 1, last + 2), (storage.Log.FirstIndex, storage.Rows.Applied.Index));
        var survey = StoreSurvey.Of(storage.Folders.Current, TestContext.Current.CancellationToken);
        Assert.Equal(Last - skipped.Length, survey.Tables.Single().Rows);
        Assert.All(
            Enumerable.Range(1, Last).Except(skipped),
            index => Assert.Equal(ValueOf(index), storage.Rows.Value($"row/{index:d3}"))
        );
        return said;
    }

    private async Task<(int Code, string Said)> RunAsync(string[] words)
    {
        using var said = new StringWriter();
        string[] all = ["--data", string.Join(',', Folders), "--i-accept-data-loss", .. words];
        return (await RecoverCommand.RunAsync(all, said, said), said.ToString());
    }

    private Dictionary<string, string> Files() =>
        Directory
            .GetFiles(_folder.Path, "*", SearchOption.AllDirectories)
            .ToDictionary(file => file, file => Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file))));
}
