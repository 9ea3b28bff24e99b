using System.Collections.Immutable;
using System.Formats.Tar;
using System.IO.Compression;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>Fences and the ids of leases after a restore or a recovery.</summary>
public sealed class RestoredIdTests : IDisposable
{
    private const long Year2020 = 1_577_836_800_000_000;
    private const long LargestSafe = (1L << 53) - 1;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Each_restore_goes_on_above_the_ids_of_the_one_before()
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.Do(Entries.Put("row", "1"));
            await SaveAsync(store, "first");
        }

        long fence;
        await using (var restored = await RestoreAsync("first"))
        {
            Assert.Equal("1", restored.Rows.Value("row", revision: 1));

            // A leader whose clock is an hour ahead has raised the ids.
            var later = UnixTime.ToMicroseconds(DateTimeOffset.UtcNow);
            restored.Rows.DoEncoded(Notes.EncodeIdOffset(TimeSpan.MicrosecondsPerHour), later);
            await SaveAsync(restored.Rows, "second");
            fence = Acquire(restored.Rows).Fence;
            Assert.InRange(fence, Year2020, LargestSafe);
        }

        await using var again = await RestoreAsync("second");
        var held = Acquire(again.Rows);
        Assert.InRange(held.Fence, fence + 1, fence + TimeSpan.MicrosecondsPerDay);
        Assert.Equal(held.Fence, held.Lease);
    }

    [Theory, InlineData(2), InlineData(EntryFormats.Floor)]
    public async Task Recovery_shifts_ids_and_keys_at_any_stored_version(int stateVersion)
    {
        var data = _folder.Sub("data");
        await LostCluster.MakeAsync(data, "n1", term: 3, entries: 2);
        var members = ClusterConfiguration.Initial(LostCluster.Members).WithStateVersion(stateVersion);
        ConfigurationStore.Replace(LocalDisk.Instance, data, new ConfigurationAt(0, 0, members));

        await RunAsync(RecoverCommand.RunAsync, "--data", data, "--i-accept-data-loss");

        // A node that joins may replay the whole log, and must come to the same ids.
        await using var storage = await NodeStorage.OpenAsync(data, LostCluster.Members);
        using var joined = RowStore.Open(_folder.Sub("joined"));
        RowReplay.Apply(joined, storage.Log, storage.Log.LastIndex);
        RowReplay.Apply(storage.Rows, storage.Log, storage.Log.LastIndex);
        Assert.Equal(storage.Rows.Applied, joined.Applied);
        var fence = Acquire(storage.Rows).Fence;
        Assert.Equal((true, fence), (fence > Year2020, Acquire(joined).Fence));
        Assert.Equal(EntryCodec.Format, storage.Newest.Configuration.StateVersion);
        var key = GenerateKey(storage.Rows);
        Assert.Equal((true, key), (key > Year2020, GenerateKey(joined)));
    }

    [Fact]
    public async Task Recovery_rejects_a_directory_of_a_later_state_version()
    {
        var data = _folder.Sub("data");
        await LostCluster.MakeAsync(data, "n1", term: 3, entries: 2);
        var members = ClusterConfiguration.Initial(LostCluster.Members).WithStateVersion(EntryCodec.Format + 1);
        ConfigurationStore.Replace(LocalDisk.Instance, data, new ConfigurationAt(0, 0, members));
        using var said = new StringWriter();

        var code = await RecoverCommand.RunAsync(["--data", data, "--i-accept-data-loss"], said, said);

        Assert.Equal(ExitCode.DataFolder, code);
        Assert.Contains($"has state version {EntryCodec.Format + 1}", said.ToString(), StringComparison.Ordinal);
    }

    [Theory, InlineData("backups"), InlineData("data")]
    public async Task Sample_of_the_first_release_gets_the_newest_version(string sample)
    {
        await using (
            var file = File.OpenRead(Path.Combine(Repository.Root, $"tests/Compatibility/0.1.0/{sample}.tar.gz"))
        )
        await using (var content = new GZipStream(file, CompressionMode.Decompress))
        {
            await TarFile.ExtractToDirectoryAsync(content, _folder.Path, false, TestContext.Current.CancellationToken);
        }

        await using var storage = sample == "data" ? await RecoverAsync("n1") : await RestoreAsync("full.raftbackup");

        Assert.Equal(EntryCodec.Format, storage.Newest.Configuration.StateVersion);
        using (var rows = storage.Rows.Read())
        {
            Assert.InRange(rows.Gaps.Last.After, 100, 1000);
        }

        Assert.InRange(Acquire(storage.Rows).Fence, Year2020, LargestSafe);
        Assert.InRange(GenerateKey(storage.Rows), Year2020, LargestSafe);

        async Task<NodeStorage> RecoverAsync(string node)
        {
            await RunAsync(RecoverCommand.RunAsync, "--data", _folder.Sub(node), "--i-accept-data-loss");
            return await NodeStorage.OpenAsync(_folder.Sub(node), LostCluster.Members);
        }
    }

    [Fact]
    public async Task Generated_keys_go_on_above_those_of_the_lost_cluster()
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            Assert.Equal(1, GenerateKey(store));
            await SaveAsync(store, "first");
        }

        await using var restored = await RestoreAsync("first");

        var key = GenerateKey(restored.Rows);
        using var rows = restored.Rows.Read();
        Assert.InRange(key, Year2020, LargestSafe);
        Assert.Equal(
            (key, (int)EntryCodec.Format),
            (Notes.LastGeneratedKeyOf(rows), restored.Newest.Configuration.StateVersion)
        );
    }

    [Fact]
    public async Task Skipped_revisions_leave_the_history_readable_and_countable()
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            // More revisions than the change log reads without a cursor.
            Enumerable.Range(1, 10).ToList().ForEach(value => store.Do(Entries.Put("page", $"{value}")));
            await SaveAsync(store, "first");
        }

        await using var restored = await RestoreAsync("first");
        var (after, skippedTo) = (restored.Rows, restored.Rows.Applied.Revision);
        after.Do(Entries.Put("page", "new"));

        Assert.InRange(skippedTo, Year2020, LargestSafe);
        Assert.Equal(("3", "10"), (after.Value("page", revision: 3), after.Value("page", revision: 11)));
        Assert.IsType<Outcome.Rejected>(after.Do(Entries.Put("page", when: Precondition.RevisionIn([11])))[0]);
        Assert.Equal([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, skippedTo, skippedTo + 1], RevisionsFrom(1));
        Assert.Equal([10, skippedTo, skippedTo + 1], RevisionsFrom(10));
        Assert.Equal([skippedTo, skippedTo + 1], RevisionsFrom(500));
        await Eventually.HoldsAsync(
            "the index counts the rows",
            () =>
            {
                using var rows = after.Read();
                return rows.CountFromIndex("kv", KeyRange.All, rows.Position.Revision) == 1;
            }
        );

        // A compaction may end among the skipped revisions, and a backup of the result can be restored.
        after.Do(new Operation.Compact(500));
        after.SweepHistory(long.MaxValue, TestContext.Current.CancellationToken);
        Assert.Equal([skippedTo, skippedTo + 1], RevisionsFrom(500));
        await SaveAsync(after, "second");
        await using var again = await RestoreAsync("second");
        Assert.Equal("10", again.Rows.Value("page", revision: 500));

        List<long> RevisionsFrom(long first)
        {
            using var rows = after.Read();
            using var changes = rows.Changes(new ChangePosition(first));
            List<long> revisions = [];
            while (changes.NextTransaction())
            {
                revisions.Add(changes.Revision);
            }

            return revisions;
        }
    }

    [Fact]
    public async Task Open_feed_crosses_skipped_revisions_and_an_increment_does_not()
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.Do(Entries.Put("before"));
            await SaveAsync(store, "first");
        }

        await using var restored = await RestoreAsync("first");
        restored.Rows.Do(Entries.Put("after"));
        var last = restored.Rows.Checkpoint(_folder.Sub("snapshot")).Revision;
        await using var joined = await TestNode.LeaderAsync();
        using var feed = await FeedReader.OpenAsync(joined.Http, "?from=1", lines: true);
        _ = await feed.NextAsync();

        joined.Consensus.SwitchTo(_folder.Sub("snapshot"));

        Assert.Collection(
            await feed.TakeAsync(2),
            first => Assert.StartsWith("1: insert ", first, StringComparison.Ordinal),
            second => Assert.StartsWith($"{last}: insert ", second, StringComparison.Ordinal)
        );
        Assert.Equal(410, (await joined.GetAsync("/v1/snapshot?since=1")).Status);
        Assert.Equal(200, (await joined.GetAsync($"/v1/snapshot?since={last - 1}")).Status);
    }

    [Theory]
    [InlineData("/registry/pods/a", null, "0")]
    [InlineData("/registry/pods/a", "17", "17")]
    [InlineData("other", null, null)]
    public async Task Restore_gives_kubernetes_the_key_of_its_compactions(string key, string? saved, string? restored)
    {
        using (var store = RowStore.Open(_folder.Sub("store")))
        {
            store.Do(Entries.Put(key, "1"));
            if (saved is not null)
            {
                store.Do(Entries.Put("compact_rev_key", saved));
            }

            await SaveAsync(store, "first");
        }

        await using var storage = await RestoreAsync("first");

        Assert.Equal(restored, storage.Rows.Value("compact_rev_key"));
    }

    [Fact]
    public async Task Shifted_fence_guards_writes_and_is_a_place_in_the_feed_of_locks()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.Consensus.ProposeAsync(
            Notes.EncodeIdOffset(Year2020),
            Durability.Quorum,
            TestContext.Current.CancellationToken
        );

        var granted = await node.SendAsync("PUT", "/v1/locks/jobs?owner=me&ttl=1h");
        var fence = granted.Json.GetProperty("fence").GetInt64();

        Assert.Equal(Year2020 + 1, fence);
        Assert.Equal(412, (await node.PutAsync("a", "1", "Raft-Fence: jobs;1")).Status);
        Assert.Equal(201, (await node.PutAsync("a", "1", $"Raft-Fence: jobs;{fence}")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/locks/jobs?owner=me")).Status);
        using var feed = await FeedReader.OpenAsync(node.Http, $"?table=$locks&from={fence + 1}");
        Assert.StartsWith("3: delete $locks/jobs", Assert.Single(await feed.TakeAsync(1)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Caller_cannot_set_the_offset()
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"get","table":"$notes","key":"id-offset\u000012345678"}],"else":[{"op":"delete","key":"a"}]}""",
            "Content-Type: application/json"
        );

        Assert.Equal(400, answer.Status);
        Assert.Contains("NUL", answer.Text, StringComparison.Ordinal);
    }

    private static long GenerateKey(RowStore rows)
    {
        var outcome = rows.Do(new Operation.Put("orders", default, "{}"u8.ToArray(), null, KeyIsRevision: true));
        var written = Assert.IsType<OperationResult.Written>(Assert.IsType<Outcome.Transacted>(outcome).Results[0]);
        return long.Parse(written.Key.Span, System.Globalization.CultureInfo.InvariantCulture);
    }

    private static OperationResult.LockHeld Acquire(RowStore rows)
    {
        var outcome = rows.Do(new Operation.AcquireLock("new", "me", 1000, Queue: false, ImmutableArray<Guard>.Empty));
        return Assert.IsType<OperationResult.LockHeld>(Assert.IsType<Outcome.Transacted>(outcome).Results[0]);
    }

    private static async Task<string> RunAsync(
        Func<string[], TextWriter, TextWriter, Task<int>> run,
        params string[] words
    )
    {
        using var output = new StringWriter();
        Assert.True(await run(words, output, output) == ExitCode.Ok, output.ToString());
        return output.ToString();
    }

    private async Task SaveAsync(RowStore store, string name) =>
        await BackupFiles.FullAsync(store, _folder.Sub($"{name}.copy"), _folder.Sub(name));

    private async Task<NodeStorage> RestoreAsync(string name)
    {
        var data = _folder.Sub($"{name}.data");
        await RunAsync(BackupCommand.RunAsync, "restore", _folder.Sub(name), "--node", "n1", "--data", data);
        return await NodeStorage.OpenAsync(data, LostCluster.Members);
    }
}
