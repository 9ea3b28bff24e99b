using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups.Age;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Archive.ArchivingNode;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>Continuous backups into a folder, and restores that choose their files.</summary>
public sealed class FolderArchiveTests : IAsyncLifetime
{
    private readonly TemporaryFolder _folder = new();
    private readonly FolderStore _store;
    private ArchivingNode _node = null!;
    private int _restores;

    public FolderArchiveTests() => _store = new FolderStore(Backups);

    private string Backups => _folder.Sub("backups");

    private string Data => _folder.Sub($"data{_restores}");

    public async ValueTask InitializeAsync() => _node = await CreateAsync();

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _store.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Restore_by_time_stops_at_the_last_revision_that_is_not_later()
    {
        await StartAsync();
        var positions = new List<AppliedPosition>();
        for (var at = 0; at < 6; at++)
        {
            await _node.Node.PutAsync($"key{at}", "value");
            positions.Add(_node.Node.Store.Applied);
            await (at % 3 == 2 ? _node.CatchUpAsync() : Task.CompletedTask);
        }

        await _node.StopAsync();
        (await RestoreAsync()).Reaches(positions[^1]);
        (await RestoreAsync("--to-revision", $"{positions[1].Revision}")).Reaches(positions[1]);
        foreach (var time in new[] { positions[1].Time, positions[2].Time, positions[4].Time - 1 })
        {
            // A whole millisecond includes its microseconds.
            var last = time % 1000 == 0 ? time + 999 : time;
            (await RestoreAsync("--to-time", TimeText(time))).Reaches(positions.FindLast(each => each.Time <= last));
        }

        (await RunAsync("verify", Backups, "--json", "--scratch", _folder.Path)).Reaches(positions[^1]);
        var range = Assert.Single(await RangesAsync());
        (await RestoreAsync("--to-time", range.GetProperty("toTime").GetString()!)).Reaches(positions[^1]);
        Assert.Equal(ExitCode.Ok, (await RestoreAsync("--to-time", range.GetProperty("fromTime").GetString()!)).Code);
        (await RestoreAsync("--to-time", "2999-01-01T00:00:00+01:00")).Fails(ExitCode.Usage, "has revisions");
        (await RestoreAsync("--to-time", "2020-01-01T00:00:00Z")).Fails(ExitCode.Usage, "has revisions");
        (await RestoreAsync("--to-time", "52w ago")).Fails(ExitCode.Usage, "has revisions");
    }

    [Theory]
    [InlineData("missing", 1, ExitCode.Usage)]
    [InlineData("changed", 1, ExitCode.Corrupt)]
    [InlineData("emptied", 2, ExitCode.Corrupt)]
    [InlineData("replaced", 2, ExitCode.Corrupt)]
    public async Task Bad_segment_stops_a_restore_with_a_name_and_leaves_nothing(string damage, int which, int code)
    {
        await StartAsync();
        var first = await _node.ArchiveAsync("a");
        await _node.ArchiveAsync("b");
        await _node.ArchiveAsync("c");
        await _node.StopAsync();
        var segments = Directory.GetFiles(Backups, "*.raftsegment").Order(StringComparer.Ordinal).ToList();
        var bytes = File.ReadAllBytes(segments[damage == "replaced" ? 0 : which]);
        bytes[^50] ^= (byte)(damage == "changed" ? 1 : 0);
        File.WriteAllBytes(segments[which], damage == "emptied" ? [] : bytes);
        if (damage == "missing")
        {
            File.Delete(segments[which++]);
        }

        (await RestoreAsync()).Fails(code, segments[which]);
        Assert.False(Directory.Exists(Data));
        (await RestoreAsync("--to-revision", $"{first.Revision}")).Reaches(first);
    }

    [Fact]
    public async Task Settled_events_are_archived_without_a_revision()
    {
        await _node.Node.SubscribeAsync();
        await StartAsync();
        var written = await _node.ArchiveAsync("a");
        await _node.Node.DrainAsync(1);
        var settledAt = TimeProvider.System.GetTimestamp();
        await _node.UntilAsync(report => report.Segments!.CaughtUpAt > settledAt);
        await _node.StopAsync();

        (await RestoreAsync()).Reaches(written);
        using var restored = RowStore.Open(Path.Combine(Data, StorePointer.First.Folder));
        Assert.Equal(ProgressIn(_node.Node.Store), ProgressIn(restored));

        static byte[] ProgressIn(IStateMachine store)
        {
            using var view = store.Read();
            return view.ProgressOf("s", ProgressPart.Position)!.ToArray();
        }
    }

    [Fact]
    public async Task One_segment_catches_up_after_a_restart()
    {
        await StartAsync();
        await _node.ArchiveAsync("a");
        await _node.StopAsync();
        await _node.Node.PutAsync("b", "1");
        await _node.Node.PutAsync("c", "1");
        await StartAsync();
        Assert.Equal((1, 2), (Count("*.raftbackup"), Count("*.raftsegment")));
        Assert.Single(await RangesAsync());
    }

    [Fact]
    public async Task Dropped_history_causes_a_full_backup_and_a_second_range()
    {
        await StartAsync();
        await _node.ArchiveAsync("a");
        await _node.StopAsync();
        await _node.Node.PutAsync("b", "1");
        var lost = _node.Node.Store.Applied;
        var kept = (await _node.Node.PutAsync("c", "1")).Revision;
        await _node.Node.SendAsync("POST", "/v1/compact", $"{{\"revision\":{kept}}}", "Content-Type: application/json");
        await StartAsync();
        var last = await _node.ArchiveAsync("d");
        (await RestoreAsync()).Reaches(last);
        Assert.Equal(2, (await RangesAsync()).Length);
        Assert.Contains(_node.Log.Lines, line => line.Contains("has a gap", StringComparison.Ordinal));
        (await RestoreAsync("--to-time", TimeText(lost.Time))).Fails(ExitCode.Usage, ", and revisions");
    }

    [Fact]
    public async Task Removed_folder_is_filled_again_with_a_full_backup()
    {
        await StartAsync();
        await _node.ArchiveAsync("a");
        // A move is one step. A delete takes many, between which the node would write files again.
        Directory.Move(Backups, _folder.Sub("removed"));
        var last = await _node.ArchiveAsync("b");
        await _node.UntilAsync(report => File.Exists(report.Newest!.Address));
        (await RestoreAsync()).Reaches(last);
    }

    [Theory, InlineData("*.raftbackup"), InlineData("*.raftsegment")]
    public async Task Idle_node_notices_and_replaces_files_that_vanish(string pattern)
    {
        await StartAsync();
        var last = await _node.ArchiveAsync("a");
        Array.ForEach(Directory.GetFiles(Backups, pattern), File.Delete);
        await _node.UntilAsync(_ => Count(pattern) > 0);
        await _node.StopAsync();
        (await RestoreAsync()).Reaches(last);
        Assert.Contains(_node.Log.Lines, line => line.Contains("have disappeared", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Tables_without_a_leader_come_from_the_newest_file_that_has_them()
    {
        await _node.Node.SendAsync("PUT", "/v1/tables/early", """{"leaderless":{}}""");
        await _node.Node.SendAsync("PUT", "/v1/tables/early/rows/a", "{}");
        await StartAsync();
        await _node.StopAsync();

        // This row makes no revision, so the increment ends at the same one as the full backup.
        await _node.Node.SendAsync("PUT", "/v1/tables/early/rows/b", "{}");
        _node.Start(_store, Continuous with { Every = TimeSpan.FromMilliseconds(20), Increments = 10_000 });
        await _node.UntilAsync(report => report.Newest is { IsFull: false });
        await _node.StopAsync();
        await StartAsync();
        await _node.Node.SendAsync("PUT", "/v1/tables/late", """{"leaderless":{}}""");
        await _node.ArchiveAsync("a");

        var restore = await RestoreAsync();
        var early = restore.Json.GetProperty("leaderless").GetProperty("early");
        Assert.Equal(2, early.GetProperty("rows").GetInt32());
        Assert.Equal(_node.Report.Newest!.Address, early.GetProperty("file").GetString());
        Assert.Contains("late has no leader and is empty", restore.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restored_cluster_in_the_same_place_begins_another_history()
    {
        await StartAsync();
        await _node.ArchiveAsync("a");
        var old = await _node.ArchiveAsync("b");
        await using var restored = await CreateAsync(new History(0x99, Epoch: 2));
        restored.Start(_store, Continuous with { Keep = 1 });
        await restored.ArchiveAsync("c");

        (await RestoreAsync()).Fails(ExitCode.Usage, "choose one with --history");
        (await RestoreAsync("--history", _node.Node.Backups.Owner.History)).Reaches(old);
        (await RestoreAsync("--history", restored.Node.Backups.Owner.History)).Reaches(restored.Node.Store.Applied);
    }

    [Fact]
    public async Task Cluster_that_starts_empty_leaves_the_earlier_files_alone()
    {
        await StartAsync();
        var old = await _node.ArchiveAsync("a");
        await _node.StopAsync();
        await using var empty = await CreateAsync();
        empty.Start(_store, Continuous with { Keep = 1 });
        await empty.UntilAsync(report => report.Error is not null);
        await empty.Node.PutAsync("x", "1");
        await empty.Node.PutAsync("y", "1");
        var next = empty.Report.Next;
        await empty.UntilAsync(report => report.Next > next + TimeSpan.FromMilliseconds(40));

        Assert.Contains("from an earlier cluster", empty.Report.Error, StringComparison.Ordinal);
        (await RestoreAsync()).Reaches(old);
    }

    [Fact]
    public async Task Cluster_that_has_passed_the_earlier_one_leaves_its_files_alone()
    {
        _node.SetHistoryId(1);
        await StartAsync();
        var old = await _node.ArchiveAsync("a");
        await _node.StopAsync();
        await using var anew = await CreateAsync();
        anew.SetHistoryId(2);
        await anew.Node.PutAsync("x", "1");
        await anew.Node.PutAsync("y", "1");
        anew.Start(_store, Continuous with { Keep = 1 });
        await anew.UntilAsync(report => (report.Error ?? report.Newest?.Name) is not null);
        Assert.Contains("from an earlier cluster", anew.Report.Error, StringComparison.Ordinal);
        (await RestoreAsync()).Reaches(old);

        await anew.StopAsync();
        Array.ForEach(Directory.GetFiles(Backups), File.Delete);
        anew.Start(_store);
        var last = await anew.ArchiveAsync("z");
        (await RestoreAsync()).Reaches(last);
    }

    // The id 0 is a cluster that has drawn none, as in 0.3.0.
    [Theory, InlineData(1UL, 2UL, 5), InlineData(0UL, 2UL, 5), InlineData(1UL, 2UL, 0), InlineData(0UL, 0UL, 0)]
    public async Task Plain_folder_gets_backups_beside_those_of_an_earlier_cluster(ulong oldId, ulong newId, int puts)
    {
        var plain = new BackupSchedule(TimeSpan.FromMilliseconds(20), Keep: 1, Increments: 2);
        await using var anew = await CreateAsync();
        foreach (var (node, id) in new[] { (_node, oldId), (anew, newId) }.Where(each => each.Item2 != 0))
        {
            node.SetHistoryId(id);
        }

        await _node.Node.PutAsync("a", "1");
        await _node.Node.PutAsync("b", "1");
        _node.Start(_store, plain);
        await _node.UntilAsync(report => report.Newest is not null);
        await _node.StopAsync();
        var earlier = Directory.GetFiles(Backups);
        for (var key = 0; key < puts; key++)
        {
            await anew.Node.PutAsync($"early{key}", "1");
        }

        anew.Start(_store, plain);
        await anew.UntilAsync(report => report.Newest is not null);
        var first = anew.Report.Newest!;
        for (var key = 0; key < 5; key++)
        {
            await anew.Node.PutAsync($"late{key}", "1");
        }

        var last = anew.Node.Store.Applied;
        await anew.UntilAsync(report => report.Newest!.Revision == last.Revision && !File.Exists(first.Address));
        await anew.StopAsync();
        Assert.Null(anew.Report.Error);
        Assert.All(earlier, file => Assert.True(File.Exists(file), file));
        if (newId != 0)
        {
            var owner = _node.Node.Backups.Owner;
            var oldName = $"{owner.History}-{_node.Node.Backups.FinalHistoryId ?? owner.ClusterId}";
            (await RestoreAsync()).Fails(ExitCode.Usage, "choose one with --history");
            (await RestoreAsync("--history", oldName)).Reaches(_node.Node.Store.Applied);
            (await RestoreAsync("--history", $"{owner.History}-{newId:x16}")).Reaches(last);
        }
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Backup_from_before_the_history_id_stays_in_the_history(bool hasSegments)
    {
        var schedule = Continuous with { IsArchive = hasSegments, ArchiveEvery = null };
        _node.Start(_store, hasSegments ? Continuous : schedule);
        await _node.UntilAsync(report => report.Newest is not null);
        _node.SetHistoryId(1);
        await (hasSegments ? _node.ArchiveAsync("a") : (Task)_node.Node.PutAsync("a", "1"));
        await _node.StopAsync();
        _node.Start(_store, schedule with { Every = TimeSpan.FromMilliseconds(20), Keep = 10_000 });
        await _node.UntilAsync(report => report.Newest?.Revision == _node.Node.Store.Applied.Revision);
        await _node.StopAsync();
        (await RestoreAsync()).Reaches(_node.Node.Store.Applied);
    }

    [Fact]
    public async Task Restore_that_stops_inside_a_foreign_segment_fails()
    {
        _node.SetHistoryId(1);
        await StartAsync();
        await _node.StopAsync();
        var since = _node.Node.Store.Applied.Revision;
        await using var other = await CreateAsync();
        other.SetHistoryId(2);
        await other.Node.PutAsync("x", "1");
        await other.Node.PutAsync("y", "1");
        using var segment = other.Node.Backups.PrepareSegment(since, DateTimeOffset.UtcNow);
        await using (var file = File.Create(Path.Combine(Backups, segment.FileName)))
        {
            await segment.WriteAsync(file, TestContext.Current.CancellationToken);
        }

        (await RestoreAsync("--to-revision", $"{since + 1}")).Fails(ExitCode.Corrupt, $"{segment.FileName} is from");
        (await RunAsync("verify", Backups, "--quick")).Fails(ExitCode.Corrupt, $"{segment.FileName} is from");
    }

    [Fact]
    public async Task Full_backup_is_dated_before_the_writes_that_it_lacks()
    {
        var backups = _node.Node.Backups;
        await _node.Node.PutAsync("early", "1");
        backups.GatherLeaderlessRows = async (_, _) =>
        {
            await _node.Node.PutAsync("late", "1");
            return null;
        };
        using var backup = await backups.PrepareFullAsync(TestContext.Current.CancellationToken);
        var createdAt = UnixTime.ToMicroseconds(backup.Header.CreatedAt);
        Assert.InRange(createdAt, backup.Header.Time, _node.Node.Store.Applied.Time);
    }

    [Fact]
    public async Task Time_of_a_write_during_the_read_index_can_be_restored()
    {
        await StartAsync();
        await _node.StopAsync();
        var since = _node.Node.Store.Applied.Revision;
        await _node.Node.PutAsync("early", "1");
        var caughtUpAt = UnixTime.FromMicroseconds(_node.Node.Store.Applied.Time);
        await _node.Node.PutAsync("late", "1");
        using var segment = _node.Node.Backups.PrepareSegment(since, caughtUpAt);
        await using (var file = File.Create(Path.Combine(Backups, segment.FileName)))
        {
            await segment.WriteAsync(file, TestContext.Current.CancellationToken);
        }

        var last = _node.Node.Store.Applied;
        (await RestoreAsync("--to-time", FeedTimeOf(last))).Reaches(last);
    }

    [Fact]
    public async Task Lag_stays_low_in_an_idle_cluster_which_makes_no_segments()
    {
        await StartAsync();
        var caughtUp = _node.Report.Segments!.CaughtUpAt;
        await _node.UntilAsync(report => report.Segments!.CaughtUpAt > caughtUp);
        Assert.Equal(0, Count("*.raftsegment"));
        var backup = (await _node.Node.GetAsync("/v1/cluster")).Json.GetProperty("backup");
        Assert.Equal(_node.Node.Store.Applied.Revision, backup.GetProperty("archivedRevision").GetInt64());
    }

    [Fact]
    public async Task Nothing_is_written_in_clear_when_the_recipients_are_gone()
    {
        Needs.ChaCha20();
        await StartEncryptedAsync();
        await _node.ArchiveAsync("a", "MARKED");
        File.WriteAllText(_folder.Sub("recipients"), "");
        await _node.Node.PutAsync("b", "MARKED");
        await _node.UntilAsync(report =>
            report.Segments!.Error?.Contains("no public key", StringComparison.Ordinal) == true
        );
        File.Delete(_folder.Sub("recipients"));
        await _node.UntilAsync(report =>
            report.Segments!.Error?.Contains("no public key", StringComparison.Ordinal) == false
        );
        File.WriteAllText(_folder.Sub("recipients"), AgeFiles.PublicKey);
        var last = await _node.ArchiveAsync("c", "MARKED");
        await _node.StopAsync();

        Assert.True(_node.Report.IsEncrypted);
        Assert.All(
            Directory
                .GetFiles(Backups, "*", SearchOption.AllDirectories)
                .Where(file => !OwnerMarker.IsName(Path.GetFileName(file))),
            file =>
            {
                Assert.EndsWith(".age", file, StringComparison.Ordinal);
                Assert.Equal(-1, File.ReadAllBytes(file).AsSpan().IndexOf("MARKED"u8));
            }
        );
        (await RestoreAsync()).Fails(ExitCode.Usage, ".raftbackup.age");
        Assert.False(Directory.Exists(Data));
        (await RestoreAsync(Identity(AgeFiles.PrivateKey))).Reaches(last);
    }

    [Fact]
    public async Task Encrypted_files_that_were_copied_flat_are_found_with_their_key()
    {
        await StartEncryptedAsync();
        var last = await _node.ArchiveAsync("a");
        await _node.StopAsync();
        foreach (var file in Directory.GetFiles(Backups, "*.age", SearchOption.AllDirectories))
        {
            File.Move(file, Path.Combine(Backups, Path.GetFileName(file)));
        }

        (await RunAsync("list", Backups)).Fails(ExitCode.Usage, "--identity");
        (await RestoreAsync(Identity(AgeFiles.OtherPrivateKey))).Fails(ExitCode.Usage, "--identity");
        (await RestoreAsync(Identity(AgeFiles.PrivateKey))).Reaches(last);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task New_recipients_begin_with_a_full_backup(bool restarts)
    {
        Needs.ChaCha20();
        await StartEncryptedAsync();
        var before = await _node.ArchiveAsync("a");
        var full = _node.Report.Newest!;
        await (restarts ? _node.StopAsync() : Task.CompletedTask);
        File.WriteAllText(_folder.Sub("next"), AgeFiles.OtherPublicKey);
        await _node.Node.PutAsync("b", "1");
        File.Move(_folder.Sub("next"), _folder.Sub("recipients"), overwrite: true);
        await (restarts ? StartEncryptedAsync(AgeFiles.OtherPublicKey) : Task.CompletedTask);
        await _node.UntilAsync(report => report.Newest!.Revision > full.Revision);
        var after = await _node.ArchiveAsync("c");

        var oldKey = Identity(AgeFiles.PrivateKey);
        var newKey = Identity(AgeFiles.OtherPrivateKey);
        (await RestoreAsync(newKey, "--to-time", FeedTimeOf(after))).Reaches(after);
        (await RestoreAsync(newKey, "--to-revision", $"{before.Revision}")).Fails(ExitCode.Usage, full.Address);
        (await RestoreAsync(newKey, oldKey, "--to-time", TimeText(before.Time))).Reaches(before);
        Assert.Equal(2, Count("*.raftbackup.age"));
    }

    /// <summary>A node of 0.4.0 wrote these files. They must never be written again.</summary>
    [Fact]
    public async Task Golden_encrypted_backup_and_segments_are_restored()
    {
        Needs.ChaCha20();
        var archive = GoldenArchive();
        var verified = await RunAsync(
            "verify",
            archive,
            "--json",
            "--scratch",
            _folder.Path,
            Identity(AgeFiles.PrivateKey)
        );
        Assert.Equal(
            (2, 3, "26a85569fda91811963e784dce8fc617"),
            (
                verified.Json.GetProperty("segments").GetInt32(),
                verified.Json.GetProperty("revision").GetInt32(),
                verified.Json.GetProperty("stateHash").GetString()
            )
        );

        static string GoldenArchive([CallerFilePath] string test = "") =>
            Path.Combine(Repository.DirectoryOf(test), "..", "golden", "archive-0.4.0");
    }

    [Fact]
    public async Task Checkpoint_of_leases_makes_no_segment_unless_it_shares_its_entry()
    {
        await StartAsync();
        var checkpoint = Notes.Encode(new LeaseCheckpoint(new LeaseClock(0, _node.Node.Consensus.LedTerm, 1, 1), []));

        _node.Node.Consensus.Apply([checkpoint]);
        Assert.Equal(0, await CountAfterWholeRoundAsync());

        _node.Node.Consensus.Apply([Notes.EncodeIdOffset(1), checkpoint]);
        Assert.Equal(1, await CountAfterWholeRoundAsync());

        async Task<int> CountAfterWholeRoundAsync()
        {
            for (var round = 0; round < 2; round++)
            {
                var caughtUp = _node.Report.Segments!.CaughtUpAt;
                await _node.UntilAsync(report => report.Segments!.CaughtUpAt > caughtUp);
            }

            return Count("*.raftsegment");
        }
    }

    private static string TimeText(long microseconds) =>
        RestorableRange.Format(UnixTime.FromMicroseconds(microseconds));

    /// <summary>The time of a change as the feed shows it, in whole milliseconds.</summary>
    private static string FeedTimeOf(AppliedPosition position) => TimeText(position.Time - (position.Time % 1000));

    private async Task StartAsync(BackupSchedule? schedule = null)
    {
        _node.Start(_store, schedule);
        await _node.CatchUpAsync();
    }

    private Task StartEncryptedAsync(string recipient = AgeFiles.PublicKey)
    {
        Needs.ChaCha20();
        File.WriteAllText(_folder.Sub("recipients"), recipient);
        return StartAsync(Continuous with { Encryption = new(_folder.Sub("recipients"), _folder.Path) });
    }

    private string Identity(string key)
    {
        File.WriteAllText(_folder.Sub(key[^8..]), key);
        return $"--identity={_folder.Sub(key[^8..])}";
    }

    private int Count(string pattern) => Directory.GetFiles(Backups, pattern, SearchOption.AllDirectories).Length;

    private async Task<System.Text.Json.JsonElement[]> RangesAsync() =>
        [
            .. (await RunAsync("list", Backups, "--json"))
                .Json.GetProperty("histories")[0]
                .GetProperty("ranges")
                .EnumerateArray(),
        ];

    private Task<CommandRun> RestoreAsync(params string[] words)
    {
        _restores++;
        return RunAsync(["restore", Backups, "--data", Data, "--node", "r1", "--json", .. words]);
    }
}
