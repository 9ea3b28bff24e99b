using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Watches: ordered, complete, and never overtaken by what is said of them.</summary>
public sealed class WatchTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private EtcdTestStream _stream = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _stream = await new EtcdClient(_node).OpenAsync("Watch/Watch");
    }

    public async ValueTask DisposeAsync()
    {
        await _stream.DisposeAsync();
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task Events_come_in_order_from_the_past_and_as_they_happen()
    {
        await _node.PutAsync("a/1", "one");
        await _node.PutAsync("b", "not watched");
        var id = await WatchAsync(
            new WatchCreateRequest
            {
                Key = Text("a/"),
                RangeEnd = Text("a0"),
                StartRevision = 1,
                PrevKv = true,
            }
        );
        Assert.Equal("PUT a/1 one @1", await NextAsync(id));
        await _node.PutAsync("a/1", "two");
        Assert.Equal("PUT a/1 two @3 before one", await NextAsync(id));
        await _node.SendAsync("DELETE", "/v1/kv/a/1");
        Assert.Equal("DELETE a/1  @4 before two", await NextAsync(id));
    }

    [Fact]
    public async Task Several_watches_of_a_stream_get_what_is_theirs()
    {
        var one = await WatchAsync(new WatchCreateRequest { Key = Text("a") });
        var other = await WatchAsync(
            new WatchCreateRequest { Key = Text("b"), Filters = { WatchCreateRequest.Types.FilterType.Noput } }
        );
        Assert.NotEqual(one, other);
        await _node.PutAsync("ab", "not a");
        await _node.PutAsync("b", "filtered");
        await _node.PutAsync("a", "1");
        Assert.Equal("PUT a 1 @4", await NextAsync(one));
        await _node.SendAsync("DELETE", "/v1/kv/b");
        Assert.Equal("DELETE b  @5", await NextAsync(other));

        await _stream.SendAsync(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = one } });
        var cancelled = await _stream.ReadAsync<WatchResponse>();
        Assert.Equal((one, true), (cancelled.WatchId, cancelled.Canceled));
    }

    [Fact]
    public async Task Progress_that_is_asked_for_has_all_that_was_written_before()
    {
        await WatchAsync(new WatchCreateRequest { Key = Text("a") });
        await _node.PutAsync("other", "1");
        await _stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        var progress = await _stream.ReadAsync<WatchResponse>();
        Assert.Equal((-1, 2, 0), (progress.WatchId, progress.Header.Revision, progress.Events.Count));
    }

    [Fact]
    public async Task A_watch_of_what_was_compacted_ends_with_the_oldest_revision()
    {
        for (var number = 0; number < 4; number++)
        {
            await _node.PutAsync("a", $"{number}");
        }

        await _node.SendAsync("POST", "/v1/compact", """{"revision":3}""", "Content-Type: application/json");
        await WatchAsync(new WatchCreateRequest { Key = Text("a"), StartRevision = 1 });
        var ended = await _stream.ReadAsync<WatchResponse>();
        Assert.Equal((true, 3), (ended.Canceled, ended.CompactRevision));
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private async Task<long> WatchAsync(WatchCreateRequest request)
    {
        await _stream.SendAsync(new WatchRequest { CreateRequest = request });
        var created = await _stream.ReadAsync<WatchResponse>();
        Assert.True(created.Created);
        return created.WatchId;
    }

    private async Task<string> NextAsync(long id)
    {
        var answer = await _stream.ReadAsync<WatchResponse>();
        Assert.Equal(id, answer.WatchId);
        var change = Assert.Single(answer.Events);
        Assert.True(answer.Header.Revision >= change.Kv.ModRevision);
        return $"{change.Type.ToString().ToUpperInvariant()} {change.Kv.Key.ToStringUtf8()} {change.Kv.Value.ToStringUtf8()} @{change.Kv.ModRevision}"
            + (change.PrevKv is null ? "" : $" before {change.PrevKv.Value.ToStringUtf8()}");
    }
}
