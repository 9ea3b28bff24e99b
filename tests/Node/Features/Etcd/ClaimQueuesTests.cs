using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Elections;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>The waiters of one node, among claims that wait elsewhere.</summary>
public sealed class ClaimQueuesTests : IAsyncLifetime
{
    private readonly List<(string Key, long Created, ClaimQueues.Waiter? Place)> _claims = [];
    private TestNode _node = null!;
    private ClaimQueues _queues = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _queues = new ClaimQueues(_node.Store.Read, _node.Services.LongReads);
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory, Long]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Rows_read_grow_with_the_waiters_and_not_with_their_square(int nodes)
    {
        const int Claims = 600;
        for (var at = 0; at < Claims; at++)
        {
            await ClaimAsync($"n/{Claims - at}", waitsHere: at % nodes == nodes - 1);
            await CheckAsync(at);
        }

        while (_claims.Count > 0)
        {
            await RemoveAsync(0);
            await CheckAsync(_claims.FindIndex(claim => claim.Place is not null));
        }

        Assert.InRange(_queues.RowsRead, 1, 5 * Claims);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(15)]
    public async Task Waiter_holds_the_name_only_when_no_claim_is_older(int nodes)
    {
        var random = new Random(nodes);
        for (var step = 0; step < 800; step++)
        {
            if (_claims.Count == 0 || random.Next(10) < (step % 200 < 100 ? 8 : 2))
            {
                await ClaimAsync($"n/{random.Next():x}", waitsHere: random.Next(nodes) == 0);
            }
            else
            {
                await RemoveAsync(random.Next(2) * random.Next(_claims.Count));
            }

            await CheckAsync(_claims.FindIndex(claim => claim.Place is not null));
            await CheckAsync(random.Next(_claims.Count + 1) - 1);
        }
    }

    private async Task ClaimAsync(string key, bool waitsHere)
    {
        var created = (await _node.PutAsync(key, "x")).Revision;
        var place = waitsHere
            ? _queues.Join(ByteString.CopyFromUtf8("n/"), ByteString.CopyFromUtf8(key), created)
            : null;
        _claims.Add((key, created, place));
    }

    private async Task RemoveAsync(int at)
    {
        using var place = _claims[at].Place;
        await _node.SendAsync("DELETE", $"/v1/kv/{_claims[at].Key}");
        _claims.RemoveAt(at);
        Assert.False(place is not null && (await place.GetPositionAsync(Cancellation)).Exists);
    }

    private async Task CheckAsync(int at)
    {
        if (at >= 0 && _claims[at].Place is { } place)
        {
            var (before, isThere, _) = await place.GetPositionAsync(Cancellation);
            Assert.True(isThere);
            Assert.Equal(at == 0, before is null);
            Assert.True(at == 0 || _claims.Take(at).Any(claim => claim.Key == before!.ToStringUtf8()));
        }
    }
}
