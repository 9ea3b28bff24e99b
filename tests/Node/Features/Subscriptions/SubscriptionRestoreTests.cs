using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>A restore to a revision skips no event that was unfinished then.</summary>
public sealed class SubscriptionRestoreTests : IAsyncLifetime
{
    private const string One = TestWorker.Path;

    private readonly TemporaryFolder _folder = new();
    private TestNode _node = null!;
    private long _since;

    private long Revision => _node.Store.Applied.Revision;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _node.Subscriptions.Pusher = new TestPusher();
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _folder.Dispose();
    }

    [Theory]
    [InlineData(long.MaxValue, "c new")]
    [InlineData(2, "a new")]
    public async Task Restored_cluster_is_paused_and_has_what_was_unfinished_then(long upTo, string keys)
    {
        await _node.SubscribeAsync();
        await BackUpAsync();
        await PutAsync("a", "b", "c");
        await _node.DrainAsync(2);
        var old = await _node.TakeAsync();

        await using var restored = await RestoreAsync(upTo);

        Assert.Equal("paused", (await restored.StatusAsync()).Text("state"));
        await restored.TakesNothingAsync();
        Assert.Equal(keys, await ResumeAsync(restored));
        await restored.SettleAsync(old, status: 400);
    }

    [Fact]
    public async Task Incremental_backup_tells_an_expiry_from_a_delete()
    {
        await _node.SubscribeAsync("""{"on":["delete"]}""");
        await BackUpAsync();
        await _node.PutAsync("cancelled?ttl=1h", "v");
        await _node.ExpectAsync(200, "DELETE", "/v1/kv/cancelled");
        var due = await _node.PutAsync("due?ttl=100ms", "v");
        await _node.WaitForEndOfLeaseAsync(due.Json.GetProperty("lease").GetInt64());

        await using var restored = await RestoreAsync(long.MaxValue);

        await restored.ExpectAsync(200, "POST", $"{One}/resume");
        var expired = (await restored.DrainAsync(2)).Where(one => one.TryGetProperty("expired", out _));
        Assert.Equal("due", Assert.Single(expired).Text("key"));
    }

    [Fact]
    public async Task Lag_hold_and_replay_respect_the_skipped_revisions()
    {
        await _node.SubscribeAsync();
        await BackUpAsync();
        await PutAsync("a", "b");
        var point = Revision;

        await using var restored = await RestoreAsync(long.MaxValue);

        var lag = (await restored.StatusAsync()).GetProperty("lag").GetProperty("revisions").GetInt64();
        Assert.InRange(lag, 3, 4);
        await restored.ExpectAsync(410, "POST", $"{One}/replay", $$"""{"from":{{point + 2}}}""");

        // The restored node's own writes have the backup's time, so the hold has not started again yet.
        using (var rows = restored.Store.Read())
        {
            var (holders, later) = (restored.Services.HistoryHolders, DateTimeOffset.UtcNow.AddYears(1));
            Assert.InRange(Compaction.FloorOf(rows, holders, new(Age: null, Revisions: 0), later), 0, point - 2);
        }

        await restored.ExpectAsync(200, "POST", $"{One}/replay", $$"""{"from":{{point + 1}}}""");
        Assert.Equal("new", await ResumeAsync(restored));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("\"now\"")]
    [InlineData("0")]
    public async Task Later_dead_letters_and_replays_finish_nothing(string? replayFrom)
    {
        await _node.SubscribeAsync("""{"retries":[]}""");
        await BackUpAsync();
        await PutAsync("a", "b");
        var point = Revision;
        if (replayFrom is null)
        {
            await _node.FailAsync(await _node.TakeAsync());
            await _node.AwaitStatusAsync("dead", "2");
        }
        else
        {
            await _node.ExpectAsync(200, "POST", $"{One}/replay", $$"""{"from":{{replayFrom}}}""");
        }

        await using var restored = await RestoreAsync(point);

        Assert.Equal("a b new", await ResumeAsync(restored));
    }

    [Theory]
    [InlineData("{}", "c new")]
    [InlineData("""{"from":2}""", "b c new")]
    [InlineData("""{"from":0}""", "a b c new")]
    public async Task Subscription_that_began_after_the_backup_begins_there_again(string definition, string keys)
    {
        await PutAsync("a");
        await BackUpAsync();
        await PutAsync("b");
        await _node.SubscribeAsync(definition);
        await PutAsync("c");
        var point = Revision;
        await _node.ExpectAsync(200, "DELETE", One);

        await using var restored = await RestoreAsync(point);

        Assert.Equal(keys, await ResumeAsync(restored));
    }

    [Fact]
    public async Task Start_that_an_older_state_version_did_not_record_is_lost()
    {
        await PutAsync("a");
        await BackUpAsync();
        await _node.CreateWithoutInfoAsync(() => _node.SendAsync("PUT", One, """{"from":1}"""));
        var point = Revision;
        await PutAsync("b");

        await using var restored = await RestoreAsync(point);

        Assert.Equal("lost", (await restored.StatusAsync()).Text("state"));
        await restored.ExpectAsync(410, "POST", $"{One}/resume");
        await restored.ExpectAsync(200, "POST", $"{One}/replay", """{"from":1}""");
        Assert.Equal("a new", await ResumeAsync(restored));
    }

    [Theory, Long]
    [InlineData(1, "of a")]
    [InlineData(2, null)]
    [InlineData(3, "of c")]
    public async Task Receiver_gets_its_own_credential_or_none(long upTo, string? credential)
    {
        await _node.SubscribeAsync(PushTo("a"));
        await BackUpAsync();
        await _node.ExpectAsync(200, "PUT", One, PushTo("b"));
        await _node.ExpectAsync(200, "PUT", One, PushTo("c"));
        await PutAsync("later");

        await using var restored = await RestoreAsync(upTo);

        using (var rows = restored.Store.Read())
        {
            Assert.Equal(credential, PushSecrets.Read(rows, "s")?.Headers[0].Value);
        }

        await restored.ExpectAsync(credential is null ? 409 : 200, "POST", $"{One}/resume");

        static string PushTo(string host) =>
            $$$$"""{"push":{"url":"https://{{{{host}}}}.example","headers":{"Authorization":"of {{{{host}}}}"}}}""";
    }

    private static async Task<string> ResumeAsync(TestNode restored)
    {
        await restored.ExpectAsync(200, "POST", $"{One}/resume");
        List<string> keys = [];
        while (!keys.Contains("new"))
        {
            keys.AddRange((await restored.DrainAsync(1)).Select(one => one.Text("key")));
        }

        return string.Join(' ', keys);
    }

    private async Task PutAsync(params string[] keys)
    {
        foreach (var key in keys)
        {
            await _node.PutAsync(key, "v");
        }
    }

    private async Task BackUpAsync() =>
        _since = (await BackupFiles.FullAsync(_node.Store, _folder.Sub("copy"), _folder.Sub("full"))).Revision;

    /// <summary>Restores the backup and an increment of now, and writes the key <c>new</c> there.</summary>
    private async Task<TestNode> RestoreAsync(long upTo)
    {
        var folder = _folder.Sub("restored");
        await BackupFiles.IncrementAsync(_node.Store, _since, _folder.Sub("increment"));
        BackupFiles.Unpack(_folder.Sub("full"), folder);
        BackupFiles.Replay(_folder.Sub("increment"), folder, upTo);
        AppliedPosition start;
        using (var rows = RowStore.Open(folder))
        {
            var (_, skip) = RevisionRaise.Skip(rows, rows.Applied.Revision, rows.Applied, DateTimeOffset.UtcNow);
            RevisionRaise.Apply(rows, skip);
            start = rows.Applied;
        }

        var restored = await TestNode.LeaderAsync(history: new History(0xabcdUL << 48, 2));
        restored.Consensus.HistoryId = 0xabcdUL << 48;
        while (restored.Store.Applied.Index < start.Index)
        {
            restored.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of()));
        }

        restored.Consensus.SwitchTo(folder);
        await restored.PutAsync("new", "v");
        return restored;
    }
}
