using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Options;
using RaftCluster.Client;
using RaftCluster.Extensions.Caching;

namespace RaftCluster.Tests.Integrations;

public sealed class CacheTests : NodeTests
{
    private static readonly DistributedCacheEntryOptions _forEver = new();
    private static readonly DistributedCacheEntryOptions _sliding = new() { SlidingExpiration = Hour };

    private RaftClusterCache Cache => new(Client);

    private TableClient Rows => Client.Table("cache");

    [Fact]
    public async Task Any_text_is_a_key_of_its_own()
    {
        string[] keys = ["", "a", "A", "a/../b", "a\0", "\ud800", "\ud801", "~key/", new('é', 513), new('k', 100_000)];
        Assert.Null(await Cache.GetAsync("a", Cancellation));
        await Cache.RemoveAsync("a", Cancellation);

        foreach (var (index, key) in keys.Index())
        {
            await Cache.SetAsync(key, [(byte)index], _forEver, Cancellation);
        }

        Assert.All(keys.Index(), key => Assert.Equal([(byte)key.Index], Cache.Get(key.Item)!));
    }

    [Theory, InlineData(0, 1), InlineData(512 * 1024, 1), InlineData((1 << 20) + 1, 4)]
    public async Task Value_is_read_whole_and_leaves_no_parts_behind(int length, int rows)
    {
        var (value, read) = (new byte[length], new ArrayBufferWriter<byte>());
        await Cache.SetAsync("k", value, _forEver, Cancellation);
        new Random(1).NextBytes(value);

        await Cache.SetAsync("k", value, _forEver, Cancellation);

        Assert.True(await Cache.TryGetAsync("k", read, Cancellation));
        Assert.True(read.WrittenSpan.SequenceEqual(value));
        Assert.Equal(rows, await Rows.CountAsync(new(), cancellation: Cancellation));
        await Cache.RemoveAsync("k", Cancellation);
        Assert.Equal(0, await Rows.CountAsync(new(), cancellation: Cancellation));
    }

    [Fact]
    public async Task Read_gives_a_sliding_entry_its_whole_time_again()
    {
        await AgeAsync();

        Assert.Equal([1], await Cache.GetAsync("k", Cancellation));

        Assert.InRange(
            (await Rows.GetAsync("k", cancellation: Cancellation)).Row!.TimeLeft!.Value,
            Hour / 2,
            Hour * 1.1
        );
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Sliding_leaves_a_concurrent_remove_or_write_as_it_is(bool isRemoved)
    {
        await AgeAsync();
        var moves = 0;
        using var handler = new Interceptor(request =>
            request.Method != HttpMethod.Patch || moves++ > 0 ? Task.CompletedTask : ChangeAsync()
        );
        using var late = new RaftClusterClient(ClientOptions with { Handler = handler, ThrowOnRefusal = true });

        await new RaftClusterCache(late).RefreshAsync("k", Cancellation);

        Assert.NotEqual(0, moves);
        Assert.Equal(isRemoved ? null : new byte[] { 2 }, await Cache.GetAsync("k", Cancellation));
        Assert.Null((await Rows.GetAsync("k", cancellation: Cancellation)).Row?.TimeLeft);

        Task ChangeAsync() =>
            isRemoved ? Cache.RemoveAsync("k", Cancellation) : Cache.SetAsync("k", [2], _forEver, Cancellation);
    }

    [Theory, InlineData(1), InlineData(TimeSpan.TicksPerDay * 4000)]
    public async Task Entry_ends_at_its_absolute_time_however_near_or_far(long ticks)
    {
        var time = new Client.VirtualTime();
        var cache = new RaftClusterCache(Client, timeProvider: time);
        var options = new DistributedCacheEntryOptions
        {
            AbsoluteExpirationRelativeToNow = TimeSpan.FromTicks(ticks),
            SlidingExpiration = TimeSpan.MaxValue,
        };
        await cache.SetAsync("k", [1], options, Cancellation);
        Assert.True(ticks == 1 || await cache.GetAsync("k", Cancellation) is [1]);

        time.Advance(TimeSpan.FromTicks(ticks) + TimeSpan.FromMilliseconds(1));

        Assert.Null(await cache.GetAsync("k", Cancellation));
    }

    [Fact]
    public async Task Wrong_options_are_rejected_by_name()
    {
        await Client.Tables.DefineAsync("led", new TableDefinition(), cancellation: Cancellation);

        Exception[] refusals =
        [
            Assert.Throws<OptionsValidationException>(() => Of("a b")),
            await Assert.ThrowsAsync<InvalidOperationException>(() =>
                Of("led").SetAsync("k", [], _forEver, Cancellation)
            ),
        ];

        Assert.All(refusals, refusal => Assert.Contains("Options.Table", refusal.Message, StringComparison.Ordinal));

        RaftClusterCache Of(string table) => new(Client, new RaftClusterCacheOptions { Table = table });
    }

    [Fact]
    public async Task Parts_go_with_a_short_value_or_with_the_removal_of_a_missing_entry()
    {
        var cache = Cache;
        await cache.SetAsync("k", new byte[1 << 20], _forEver, Cancellation);
        await cache.SetAsync("k", [1], _forEver, Cancellation);
        Assert.Empty(await PartsAsync());

        await cache.SetAsync("k", new byte[1 << 20], _forEver, Cancellation);
        await Rows.DeleteAsync("k", cancellation: Cancellation);
        await Cache.RemoveAsync("k", Cancellation);
        Assert.Empty(await PartsAsync());
    }

    [Fact]
    public async Task Parts_go_with_the_short_value_of_an_instance_that_has_not_read_them()
    {
        var cache = Cache;
        await cache.SetAsync("k", [1], _forEver, Cancellation);
        await Cache.RemoveAsync("k", Cancellation);
        await Cache.SetAsync("k", new byte[1 << 20], _forEver, Cancellation);

        await cache.SetAsync("k", [2], _forEver, Cancellation);

        Assert.Empty(await PartsAsync());
    }

    [Theory, InlineData(false, 2), InlineData(true, 3)]
    public async Task Set_whose_response_is_lost_is_decided(bool isOvertaken, byte expected)
    {
        await Cache.SetAsync("k", [1], _forEver, Cancellation);
        var puts = 0;
        using var plain = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var handler = new Interceptor(async request =>
        {
            if (request.Method != HttpMethod.Put || puts++ > 0)
            {
                return;
            }

            if (isOvertaken)
            {
                using var first = new HttpRequestMessage(HttpMethod.Put, request.RequestUri);
                first.Content = new StringContent("""{"value":"Ag=="}""", null, "application/json");
                first.Headers.Add("Idempotency-Key", request.Headers.GetValues("Idempotency-Key"));
                using var applied = await plain.SendAsync(first, Cancellation);
                await Cache.SetAsync("k", [3], _forEver, Cancellation);
            }

            throw new IOException("the connection broke");
        });
        using var client = new RaftClusterClient(ClientOptions with { Handler = handler });

        await new RaftClusterCache(client).SetAsync("k", [2], _forEver, Cancellation);

        Assert.Equal([expected], (await Cache.GetAsync("k", Cancellation))!);
    }

    [Fact]
    public async Task Concurrent_writers_of_a_long_value_leave_the_parts_of_one()
    {
        await Cache.SetAsync("k", [1], _forEver, Cancellation);

        await Task.WhenAll(
            Enumerable.Range(0, 4).Select(_ => Cache.SetAsync("k", new byte[1 << 20], _forEver, Cancellation))
        );

        Assert.Equal(2, (await PartsAsync()).Count(part => part.TimeLeft is null));
        Assert.Equal(1 << 20, (await Cache.GetAsync("k", Cancellation))!.Length);
    }

    [Fact]
    public async Task Reads_leave_their_consistency_to_the_table()
    {
        var stated = new List<bool>();
        using var handler = new Interceptor(request =>
        {
            stated.Add(request.Headers.Contains("Raft-Consistency"));
            return Task.CompletedTask;
        });
        using var local = new RaftClusterClient(
            ClientOptions with
            {
                Handler = handler,
                Consistency = Consistency.Local,
                SilenceTimeout = Timeout.InfiniteTimeSpan,
            }
        );

        await new RaftClusterCache(local).GetAsync("k", Cancellation);

        Assert.Equal([false], stated);
    }

    private ValueTask<List<Row>> PartsAsync() =>
        Rows.ListAsync(RangeQuery.ForPrefix("~part/"), cancellation: Cancellation).ToListAsync(Cancellation);

    /// <summary>A sliding entry that has half its time left.</summary>
    private async Task AgeAsync()
    {
        await Cache.SetAsync("k", [1], _sliding, Cancellation);
        await Rows.TouchAsync("k", Hour / 2, cancellation: Cancellation);
    }
}
