using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Faults that etcd's robustness tests found in etcd, as far as one node can show them.</summary>
public sealed class RobustnessTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private EtcdClient _client = null!;
    private EtcdTestStream _stream = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _client = new EtcdClient(_node);
        _stream = await _client.OpenAsync("Watch/Watch");
    }

    public async ValueTask DisposeAsync()
    {
        await _stream.DisposeAsync();
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task A_watch_at_the_compacted_revision_gets_the_delete_of_that_revision()
    {
        _ = await PutAsync("a");
        var deleted = (
            await _client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", new DeleteRangeRequest { Key = Text("a") })
        )
            .Header
            .Revision;
        await CompactAsync(deleted);
        var again = await PutAsync("a");

        await WatchAsync(deleted);
        Assert.Equal([$"Delete a {deleted}", $"Put a {again}"], await EventsAsync(upTo: again));
    }

    [Fact]
    public async Task Transactions_of_several_keys_give_each_event_once()
    {
        var first = await PutAsync("a") + 1;
        await WatchAsync(first);
        var both = new TxnRequest { Success = { Put("a"), Put("b") } };
        var answers = await Task.WhenAll(
            Enumerable.Range(0, 20).Select(_ => _client.CallAsync<TxnResponse>("KV/Txn", both))
        );

        var revisions = answers.Select(answer => answer.Header.Revision).Order().ToList();
        Assert.Equal(
            revisions.SelectMany(revision => new[] { $"Put a {revision}", $"Put b {revision}" }),
            await EventsAsync(revisions[^1])
        );
    }

    [Fact]
    public async Task Progress_never_overtakes_the_events_of_a_watch_that_is_behind()
    {
        var revisions = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => PutAsync("a", length: 30_000)));
        await WatchAsync(revisions.Min());
        await _stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });

        Assert.Equal(revisions.Order().Select(revision => $"Put a {revision}"), await EventsAsync(revisions.Max()));
    }

    [Fact]
    public async Task A_transaction_that_reads_a_compacted_revision_writes_nothing()
    {
        var old = await PutAsync("a");
        var newest = await PutAsync("a");
        await CompactAsync(newest);

        var read = new RequestOp
        {
            RequestRange = new RangeRequest { Key = Text("a"), Revision = old },
        };
        Assert.Equal(
            EtcdStatus.Compacted,
            await _client.FailAsync("KV/Txn", new TxnRequest { Success = { Put("b"), read } })
        );
        await WatchAsync(newest + 1);
        var next = await PutAsync("c");
        Assert.Equal([$"Put c {newest + 1}"], await EventsAsync(next));
    }

    [Fact]
    public async Task A_watch_of_a_future_revision_gets_nothing_from_before_it()
    {
        var start = await PutAsync("a") + 3;
        await WatchAsync(start);
        for (var revision = 0L; revision < start; revision = await PutAsync("a"))
        {
            await _stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        }

        var answer = await _stream.ReadAsync<WatchResponse>();
        while (answer.Events.Count == 0 && answer.Header.Revision == start - 1)
        {
            // A client that resumes after this progress begins where it wanted to.
            answer = await _stream.ReadAsync<WatchResponse>();
        }

        Assert.True(answer.Events is [{ } first] && first.Kv.ModRevision == start, $"from {start}: {answer}");
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static RequestOp Put(string key) => new() { RequestPut = new PutRequest { Key = Text(key) } };

    private async Task<long> PutAsync(string key, int length = 1) =>
        (
            await _client.CallAsync<PutResponse>(
                "KV/Put",
                new PutRequest { Key = Text(key), Value = ByteString.CopyFrom(new byte[length]) }
            )
        )
            .Header
            .Revision;

    private async Task CompactAsync(long revision)
    {
        _ = await _client.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = revision });
        _ = _node.Store.SweepHistory(long.MaxValue, TestContext.Current.CancellationToken);
    }

    private async Task WatchAsync(long start)
    {
        await _stream.SendAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Text("a"),
                    RangeEnd = Text("z"),
                    StartRevision = start,
                },
            }
        );
        Assert.True((await _stream.ReadAsync<WatchResponse>()).Created);
    }

    /// <summary>Reads events up to a revision. No progress may come before an event that it covers.</summary>
    private async Task<List<string>> EventsAsync(long upTo)
    {
        var (events, reached) = (new List<string>(), 0L);
        while (reached < upTo)
        {
            var answer = await _stream.ReadAsync<WatchResponse>();
            Assert.False(answer.Canceled);
            Assert.All(answer.Events, change => Assert.True(change.Kv.ModRevision > reached));
            events.AddRange(
                answer.Events.Select(change => $"{change.Type} {change.Kv.Key.ToStringUtf8()} {change.Kv.ModRevision}")
            );
            reached = answer.Events.Count > 0 ? answer.Events[^1].Kv.ModRevision : answer.Header.Revision;
        }

        return events;
    }
}
