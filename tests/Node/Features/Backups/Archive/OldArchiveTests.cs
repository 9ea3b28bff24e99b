using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Tests.Node.Features.Backups.Age;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Archive.ArchivingNode;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>An archive after long use: with many files, damaged ones, and a bucket that fails.</summary>
public sealed class OldArchiveTests : IAsyncLifetime
{
    private const int OldSegments = 4000;

    /// <summary>Without segments, no second listing comes for a minute.</summary>
    private static readonly BackupSchedule _noSegments = Continuous with { ArchiveEvery = null };

    private readonly TemporaryFolder _folder = new();
    private MemoryBucket _bucket = null!;
    private S3Store _store = null!;
    private ArchivingNode _node = null!;
    private int _restores;

    private BackupOwner Owner => _node.Node.Backups.Owner;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _bucket = await MemoryBucket.StartAsync();
        _store = _bucket.Open();
        _node = await CreateAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _store.Dispose();
        await _bucket.DisposeAsync();
        _folder.Dispose();
    }

    [Fact]
    public async Task Start_lists_one_page_a_node_and_shortens_the_journal()
    {
        await ArchiveAndAgeAsync();
        var before = _bucket.Pages;
        _node.Start(_store, _noSegments);
        await _node.UntilAsync(report => report.Newest is not null);
        Assert.InRange(_bucket.Pages - before, 1, 3);
        Assert.InRange(File.ReadAllLines(_node.Journal).Length, 1, OldSegments / 2 + 100);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Old_archive_is_continued_without_a_full_backup(bool ignoresStartAfter)
    {
        await ArchiveAndAgeAsync();
        _bucket.IgnoresStartAfter = ignoresStartAfter;
        _node.Start(_store);
        var last = await _node.ArchiveAsync("b");
        await _node.StopAsync();
        Assert.Single(Keys(BackupFormat.Suffix));
        Assert.Empty(_node.Log.Lines);
        (await RestoreAsync()).Reaches(last);
    }

    [Fact]
    public async Task Segments_resume_while_the_long_listing_fails()
    {
        await ArchiveAndAgeAsync();
        var segments = Keys(BackupFormat.SegmentSuffix).Count;
        var listings = 0;
        _bucket.Fault = (context, _) =>
        {
            var isFirstPage =
                context.Request.Query["prefix"] == $"{Owner.History}/"
                && !context.Request.Query.Keys.Any(key => key is "start-after" or "uploads");
            return isFirstPage && Interlocked.Increment(ref listings) > 1 ? 403 : null;
        };
        await _node.Node.PutAsync("b", "1");
        _node.Start(_store);
        await Eventually.HoldsAsync("a segment is saved", () => Keys(BackupFormat.SegmentSuffix).Count > segments);
        await _node.StopAsync();
        Assert.Null(_node.Report.Segments!.ArchivedRevision);
        _bucket.Fault = (_, _) => null;
        (await RestoreAsync()).Reaches(_node.Node.Store.Applied);
    }

    [Fact]
    public async Task New_data_folder_saves_segments_before_it_has_listed_all()
    {
        _node.SetHistoryId(7);
        await ArchiveAndAgeAsync();
        File.Delete(_node.Journal);
        var segments = Keys(BackupFormat.SegmentSuffix).Count;
        _bucket.Fault = (context, _) => context.Request.Query.ContainsKey("continuation-token") ? 403 : null;
        await _node.Node.PutAsync("b", "1");
        _node.Start(_store);
        await Eventually.HoldsAsync("a segment is saved", () => Keys(BackupFormat.SegmentSuffix).Count > segments);
        await _node.StopAsync();

        // The next start still adopts the files with the node's name.
        _bucket.Fault = (_, _) => null;
        _node.Start(_store);
        var last = await _node.ArchiveAsync("c");
        await _node.StopAsync();
        Assert.Single(Keys(BackupFormat.Suffix));
        (await RestoreAsync()).Reaches(last);
    }

    [Fact]
    public async Task New_data_folder_writes_nothing_beside_a_lost_write()
    {
        _node.SetHistoryId(7);
        await ArchiveAndAgeAsync();
        File.Delete(_node.Journal);
        var lost = new ArchivedFile("", "", Owner.Prefix, BackupHeader.Segment, DateTimeOffset.UtcNow, 1, 9, 0);
        _bucket.Objects[$"{Owner.History}/{lost.Name}"] = [];
        var files = _bucket.Objects.Count;
        _node.Start(_store);
        await _node.UntilAsync(report => report.Error is not null);
        await _node.StopCleanlyAsync();
        Assert.Contains("has writes that this cluster has lost", _node.Report.Error, StringComparison.Ordinal);
        Assert.Equal(files, _bucket.Objects.Count);
    }

    [Fact]
    public async Task Restore_lists_one_page_a_node_but_sees_an_old_history()
    {
        await ArchiveAndAgeAsync();
        var before = _bucket.Pages;
        var restore = await RestoreAsync();
        restore.Reaches(_node.Node.Store.Applied);

        // The last request looks for backups that were put into the bucket by hand.
        Assert.InRange(_bucket.Pages - before, 2, 4);
        Assert.Contains("clocks were set back", restore.Error, StringComparison.Ordinal);

        var other = Owner with { Epoch = Owner.Epoch + 1 };
        _bucket.Objects[$"{other.History}/{other.Prefix}20200101T000000000Z-r1{BackupFormat.Suffix}"] = [];
        (await RestoreAsync()).Fails(ExitCode.Usage, "choose one with --history");
        var list = await RunAsync(["list", MemoryBucket.Url, .. _bucket.Options]);
        Assert.EndsWith($"from an incarnation of epoch {Owner.Epoch}", list.Output.TrimEnd(), StringComparison.Ordinal);
        string[] verify = ["verify", $"{MemoryBucket.Url}/{Owner.History}", "--quick", "--json", .. _bucket.Options];
        (await RunAsync(verify)).Reaches(_node.Node.Store.Applied);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Restore_lists_further_back_for_an_old_full_backup(bool hasDamagedNewer)
    {
        var backups = _node.Node.Backups;
        await SaveAsync(await backups.PrepareFullAsync(Token, default, DateTimeOffset.UtcNow.AddDays(-30)));
        await _node.Node.PutAsync("a", "1");
        await SaveAsync(backups.PrepareSegment(0, DateTimeOffset.UtcNow));
        if (hasDamagedNewer)
        {
            _bucket.Objects[await SaveAsync(await backups.PrepareFullAsync(Token))][^40] ^= 1;
        }

        foreach (var name in OldNames())
        {
            _bucket.Objects[$"{Owner.History}/{name}"] = [];
        }

        (await RestoreAsync()).Reaches(_node.Node.Store.Applied);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Restore_has_the_rows_from_after_the_clock_was_set_back(bool makesRevision)
    {
        var clock = new ShiftedClock();
        await using var node = await CreateAsync(time: clock);
        await node.Node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        await BackUpAsync();
        await node.Node.SendAsync("PUT", "/v1/tables/carts/rows/late", "{}");
        if (makesRevision)
        {
            await node.Node.PutAsync("a", "1");
        }

        // The order must be right even if the backup gets no log entry of its own.
        node.Node.Consensus.Answer = static _ => new Proposal.Overloaded();
        clock.Shift = TimeSpan.FromDays(-30);
        await BackUpAsync();
        OldNames().ForEach(name => _bucket.Objects[$"{Owner.History}/{name}"] = []);

        var restore = await RestoreAsync();

        restore.Reaches(node.Node.Store.Applied);
        Assert.Equal(1, restore.Json.GetProperty("leaderless").GetProperty("carts").GetProperty("rows").GetInt32());

        async Task BackUpAsync()
        {
            node.Start(_store, _noSegments, clock);
            await node.UntilAsync(report => report.Newest is not null);
            await node.StopAsync();
        }
    }

    [Fact]
    public async Task Requested_backups_keep_their_order_when_the_clock_is_set_back()
    {
        var clock = new ShiftedClock();
        await using var node = await CreateAsync(time: clock);
        var saved = Directory.CreateDirectory(_folder.Sub("saved")).FullName;
        await node.Node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        var full = await SaveAsync("");
        await node.Node.SendAsync("PUT", "/v1/tables/carts/rows/late", "{}");
        clock.Shift = TimeSpan.FromDays(-30);
        var increment = await SaveAsync($"?since={node.Node.Store.Applied.Revision}");

        foreach (
            var files in (string[][])
                [
                    [saved],
                    [full, increment],
                ]
        )
        {
            var run = await RunAsync(["restore", .. files, "--node=r1", "--json", $"--data={saved}{files.Length}"]);
            Assert.Equal(1, run.Json.GetProperty("leaderless").GetProperty("carts").GetProperty("rows").GetInt32());
        }

        async Task<string> SaveAsync(string query)
        {
            using var http = new HttpClient { BaseAddress = node.Node.Self.Url };
            using var response = await http.GetAsync($"/v1/snapshot{query}", Token);
            var path = Path.Combine(saved, response.Content.Headers.ContentDisposition!.FileName!.Trim('"'));
            await File.WriteAllBytesAsync(path, await response.Content.ReadAsByteArrayAsync(Token), Token);
            return path;
        }
    }

    [Fact]
    public async Task List_above_an_archive_names_it()
    {
        _bucket.Objects[$"prod/{Owner.History}/{OldNames()[0]}"] = [];
        var list = await RunAsync(["list", MemoryBucket.Url, .. _bucket.Options]);
        list.Fails(ExitCode.Ok, $"backups in {MemoryBucket.Url}/prod");
    }

    [Fact]
    public async Task Unfinished_file_of_another_node_goes_after_a_week()
    {
        using var store = new FolderStore(Directory.CreateDirectory(_folder.Sub("backups")).FullName);
        var gone = (Owner with { Node = "gone" }).Prefix;
        var paths = Array.ConvertAll(
            [1, 8],
            days =>
                store.AddressOf(
                    Owner.History,
                    new ArchivedFile(
                        "",
                        "",
                        gone,
                        BackupHeader.Full,
                        DateTimeOffset.UtcNow.AddDays(-days),
                        null,
                        0,
                        0
                    ).Name
                ) + BackupFormat.Unfinished
        );
        Array.ForEach(paths, path => File.Create(path).Dispose());
        _node.Start(store);
        await _node.CatchUpAsync();
        await _node.StopAsync();
        Assert.Equal([true, false], paths.Select(File.Exists));
    }

    [Fact]
    public async Task Upload_asks_for_the_server_s_encryption()
    {
        string? asked = null;
        _bucket.Fault = (context, _) =>
        {
            const string header = "x-amz-server-side-encryption";
            asked = $"{context.Request.Headers[header]} {context.Request.Headers[$"{header}-aws-kms-key-id"]}";
            return null;
        };
        using var store = _bucket.Open(encryption: "aws:kms:alias/backups");
        await store.WriteMarkerAsync(Owner.History, OwnerMarker.NameOf(1), Token);
        Assert.Equal("aws:kms alias/backups", asked);
    }

    [Fact, Essential]
    public async Task Segments_that_the_journal_no_longer_names_are_removed()
    {
        await ArchiveAndAgeAsync();
        await _node.Node.PutAsync("b", "1");
        _node.Start(_store, _noSegments with { Every = TimeSpan.FromMilliseconds(20), Keep = 1 });
        await Eventually.HoldsAsync("they are gone", () => Keys(BackupFormat.SegmentSuffix).Count == 0);
    }

    [Fact]
    public async Task Folder_with_many_segments_is_continued_and_restored()
    {
        using var store = new FolderStore(_folder.Sub("backups"));
        _node.Start(store);
        await _node.CatchUpAsync();
        await _node.ArchiveAsync("a");
        await _node.StopAsync();
        foreach (var name in AgeJournal().Take(OldSegments / 2))
        {
            File.Create(Path.Combine(store.Location, name)).Dispose();
        }

        _node.Start(store);
        var last = await _node.ArchiveAsync("b");
        await _node.StopAsync();
        Assert.Empty(_node.Log.Lines);
        (await RunAsync("verify", store.Location, "--quick", "--json")).Reaches(last);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Half_a_segment_is_saved_again_after_a_restart(bool wasConfirmed)
    {
        await StartAsync();
        string? half = null;
        _bucket.Fault = (context, key) =>
        {
            if (context.Request.Method != "PUT")
            {
                return null;
            }

            _bucket.Objects[half = key] = _bucket.Objects[key][..100];
            return wasConfirmed ? null : 403;
        };
        await _node.Node.PutAsync("a", "1");
        await _node.UntilAsync(report => report.Segments is { Error: not null } or { ArchivedRevision: > 0 });
        await _node.StopAsync();
        _bucket.Fault = (_, _) => null;

        await StartAsync();
        var last = await _node.ArchiveAsync("b");
        await Eventually.HoldsAsync("it is removed", () => !_bucket.Objects.Values.Any(bytes => bytes.Length == 100));
        await _node.StopAsync();
        Assert.NotNull(half);
        (await RunAsync(["verify", MemoryBucket.Url, "--all", "--quick", "--json", .. _bucket.Options])).Reaches(last);
    }

    [Fact]
    public async Task Unexpected_failure_shows_in_the_status()
    {
        using var tasks = new TestTasks();
        _node.Node.Backups.GatherLeaderlessRows = (_, _) => throw new InvalidOperationException("unforeseen");
        _node.Start(_store);
        await _node.UntilAsync(report => report.AnyError is not null);
        Assert.Equal("unforeseen", _node.Report.AnyError);
    }

    [Theory, InlineData("changed"), InlineData("denied"), InlineData("vanished")]
    public async Task Restore_goes_on_with_an_older_full_backup(string damage)
    {
        await StartAsync();
        var last = await _node.ArchiveAsync("a");
        await _node.StopAsync();
        var newest = await SaveAsync(await _node.Node.Backups.PrepareFullAsync(Token));
        _bucket.Objects[newest][^40] ^= (byte)(damage == "changed" ? 1 : 0);
        _bucket.Fault = (_, key) => key != newest || damage == "changed" ? null : (damage == "denied" ? 403 : 404);

        var restore = await RestoreAsync();
        restore.Reaches(last);
        Assert.Contains(newest, restore.Error, StringComparison.Ordinal);
        Assert.Equal(last.Time / 1000, restore.Json.GetProperty("time").GetDateTimeOffset().ToUnixTimeMilliseconds());
        Assert.NotEqual(
            ExitCode.Ok,
            (await RunAsync(["verify", MemoryBucket.Url, "--quick", .. _bucket.Options])).Code
        );
    }

    [Fact]
    public async Task Verify_all_names_a_damaged_file_that_no_restore_reads()
    {
        await StartAsync();
        await _node.ArchiveAsync("a");
        await _node.StopAsync();
        await SaveAsync(await _node.Node.Backups.PrepareFullAsync(Token));
        var segment = Keys(BackupFormat.SegmentSuffix)[0];
        _bucket.Objects[segment][^40] ^= 1;
        string[] verify = ["verify", MemoryBucket.Url, "--quick", .. _bucket.Options];
        var newest = await RunAsync(verify);
        Assert.True(newest.Code == ExitCode.Ok, newest.Error);
        (await RunAsync([.. verify, "--all"])).Fails(ExitCode.Corrupt, segment);
    }

    [Fact, Long]
    public async Task Upload_that_waits_for_the_bucket_shows_in_the_status()
    {
        using var store = _bucket.Open(waitsOutOutages: true);
        _bucket.Fault = (_, key) => key.EndsWith(BackupFormat.Suffix, StringComparison.Ordinal) ? 503 : null;
        _node.Start(store);

        await Eventually.HoldsAsync(
            "it is reported",
            () => _node.Report.AnyError?.Contains("waiting for the bucket", StringComparison.Ordinal) == true
        );
        _bucket.Fault = static (_, _) => null;
        await _node.CatchUpAsync();
        await _node.StopAsync();
    }

    [Fact]
    public async Task Restore_waits_as_long_as_the_bucket_asks()
    {
        await StartAsync();
        var last = await _node.ArchiveAsync("a");
        await _node.StopAsync();
        var rejections = 0;
        _bucket.Fault = (context, key) =>
        {
            context.Response.Headers.RetryAfter = rejections == 0 ? "1" : "0";
            return key.EndsWith(BackupFormat.SegmentSuffix, StringComparison.Ordinal) && ++rejections <= 4 ? 503 : null;
        };
        var restore = await RestoreAsync();
        restore.Reaches(last);
        Assert.Contains("trying again in 1s", restore.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Rows_that_were_read_after_the_time_are_not_restored(bool isFull)
    {
        var backups = _node.Node.Backups;
        await _node.Node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        await _node.Node.SendAsync("PUT", "/v1/tables/carts/rows/a", "{}");
        var first = await SaveAsync(await backups.PrepareFullAsync(Token));
        var since = backups.Revision;
        await _node.Node.PutAsync("a", "1");
        await SaveAsync(backups.PrepareSegment(since, DateTimeOffset.UtcNow));
        var slow = isFull
            ? await backups.PrepareFullAsync(Token)
            : backups.PrepareIncrement(since, await backups.GatherLeaderlessRowsAsync(Token), out _)!;
        var moment = RestorableRange.Format(DateTimeOffset.UtcNow.AddTicks(10));
        // The archive reaches that moment only by a file whose name has a later millisecond.
        _ = TimeAfter(DateTimeOffset.UtcNow.AddMilliseconds(1).ToUnixTimeMilliseconds() * 1000);
        var before = _node.Node.Store.Applied;
        await _node.Node.SendAsync("DELETE", "/v1/tables/carts/rows/a");
        await SaveAsync(slow);
        await SaveAsync(backups.PrepareSegment(before.Revision, DateTimeOffset.UtcNow));

        var restore = await RestoreAsync("--to-time", moment);
        restore.Reaches(before);
        var carts = restore.Json.GetProperty("leaderless").GetProperty("carts");
        Assert.Equal(1, carts.GetProperty("rows").GetInt32());
        Assert.EndsWith(first, carts.GetProperty("file").GetString(), StringComparison.Ordinal);
    }

    [Theory, InlineData(false, false), InlineData(false, true), InlineData(true, false), InlineData(true, true)]
    public async Task Each_listed_time_can_be_restored(bool isEncrypted, bool hasSegment)
    {
        Needs.ChaCha20();
        var backups = _node.Node.Backups;
        await _node.Node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        await _node.Node.SendAsync("PUT", "/v1/tables/carts/rows/a", "{}");
        await _node.Node.PutAsync("several-chunks", Convert.ToBase64String(AgeFiles.Content(300_000)));
        var full = await SaveAsync(await backups.PrepareFullAsync(Token));
        if (isEncrypted && _bucket.Objects.TryRemove(full, out var clear))
        {
            _bucket.Objects[full + BackupFormat.EncryptedSuffix] = await AgeFiles.EncryptAsync(clear);
        }

        if (hasSegment)
        {
            await _node.Node.PutAsync("a", "1");
            await SaveAsync(backups.PrepareSegment(backups.Revision - 1, DateTimeOffset.UtcNow));
        }

        File.WriteAllText(_folder.Sub("key"), AgeFiles.PrivateKey);
        var identity = $"--identity={_folder.Sub("key")}";
        var list = await RunAsync(["list", MemoryBucket.Url, "--json", identity, .. _bucket.Options]);

        var range = list.Json.GetProperty("histories")[0].GetProperty("ranges")[0];
        foreach (var end in new[] { "fromTime", "toTime" })
        {
            var restore = await RestoreAsync(identity, "--to-time", range.GetProperty(end).GetString()!);
            Assert.Equal(1, restore.Json.GetProperty("leaderless").GetProperty("carts").GetProperty("rows").GetInt32());
        }
    }

    [Fact]
    public async Task Segment_is_compressed()
    {
        await StartAsync();
        var last = await _node.ArchiveAsync("a", new string('x', 100_000));
        await _node.StopAsync();
        Assert.InRange(Keys(BackupFormat.SegmentSuffix).Sum(key => _bucket.Objects[key].Length), 1, 10_000);
        (await RestoreAsync()).Reaches(last);
    }

    private List<string> Keys(string suffix) =>
        [.. _bucket.Objects.Keys.Where(key => key.EndsWith(suffix, StringComparison.Ordinal))];

    private async Task StartAsync()
    {
        _node.Start(_store);
        await _node.CatchUpAsync();
    }

    /// <summary>Archives a row, and adds the empty segments of two nodes from years ago.</summary>
    private async Task ArchiveAndAgeAsync()
    {
        await StartAsync();
        await _node.ArchiveAsync("a");
        await _node.StopAsync();
        foreach (var name in AgeJournal())
        {
            _bucket.Objects[$"{Owner.History}/{name}"] = [];
            _bucket.Objects[$"{Owner.History}/{(Owner with { Node = "other" }).Prefix}{name[Owner.Prefix.Length..]}"] =
            [];
        }
    }

    /// <summary>Adds old segments to the journal, which named every file in 0.4.0.</summary>
    private List<string> AgeJournal()
    {
        var names = OldNames();
        File.WriteAllText(
            _node.Journal,
            string.Concat(names.Select(name => $"\nOwn {name}")) + File.ReadAllText(_node.Journal)
        );
        return names;
    }

    private List<string> OldNames()
    {
        var start = new DateTimeOffset(2020, 1, 1, 0, 0, 0, TimeSpan.Zero);
        return
        [
            .. Enumerable
                .Range(0, OldSegments)
                .Select(at =>
                    new ArchivedFile("", "", Owner.Prefix, BackupHeader.Segment, start.AddMinutes(at), 0, 0, 0).Name
                ),
        ];
    }

    private async Task<string> SaveAsync(PreparedBackup prepared)
    {
        using var backup = prepared;
        using var bytes = new MemoryStream();
        await backup.WriteAsync(bytes, Token);
        _bucket.Objects[$"{Owner.History}/{backup.FileName}"] = bytes.ToArray();
        return $"{Owner.History}/{backup.FileName}";
    }

    private Task<CommandRun> RestoreAsync(params string[] words) =>
        RunAsync([
            .. $"restore {MemoryBucket.Url} --node r1 --json".Split(' '),
            $"--data={_folder.Sub($"data{++_restores}")}",
            .. _bucket.Options,
            .. words,
        ]);

    private sealed class ShiftedClock : TimeProvider
    {
        public TimeSpan Shift { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Shift;
    }
}
