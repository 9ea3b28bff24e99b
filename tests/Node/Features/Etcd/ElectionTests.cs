using System.Net;
using System.Text;
using System.Text.Json;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>etcd's locks and elections, by the gateway.</summary>
public sealed class ElectionTests : IAsyncLifetime
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    /// <summary>As they are written here: <c>ID</c> is one of them.</summary>
    private static readonly JsonSerializerOptions _names = JsonSerializerOptions.Default;

    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_lock_passes_on_in_turn_in_the_rows_of_etcds_own_clients()
    {
        var (first, second) = (await LeaseAsync(255), await LeaseAsync(4096));
        var held = await CallAsync("lock/lock", new { name = Of("jobs"), lease = first });
        Assert.Equal("jobs/ff", TextOf(held, "key"));

        // Whoever holds it already is not kept waiting.
        Assert.Equal("jobs/ff", TextOf(await CallAsync("lock/lock", new { name = Of("jobs"), lease = first }), "key"));
        var waiting = CallAsync("lock/lock", new { name = Of("jobs"), lease = second });
        await KeysAsync("jobs/1000", "jobs/ff");
        Assert.False(waiting.IsCompleted);
        await CallAsync("lock/unlock", new { key = Of("jobs/ff") });
        Assert.Equal("jobs/1000", TextOf(await waiting.WaitAsync(_limit), "key"));
    }

    [Fact]
    public async Task Waiter_that_leaves_has_neither_a_row_nor_a_lease_afterwards()
    {
        await CallAsync("lock/lock", new { name = Of("jobs"), lease = await LeaseAsync(255) });
        using (var expiry = new CancellationTokenSource())
        {
            // Without a lease the node makes one.
            var waiting = _node.Http.PostAsJsonAsync("/v3/lock/lock", new { name = Of("jobs") }, _names, expiry.Token);
            await Eventually.HoldsAsync("it waits", async () => (await ListAsync()).Length == 2);
            await expiry.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        }

        await KeysAsync("jobs/ff");
        await Eventually.HoldsAsync(
            "one lease is left",
            async () => (await CallAsync("lease/leases", new { })).GetProperty("leases").GetArrayLength() == 1
        );
    }

    [Fact]
    public async Task Waiter_that_loses_its_lease_never_holds_the_lock()
    {
        var (first, second) = (await LeaseAsync(1), await LeaseAsync(2));
        await CallAsync("lock/lock", new { name = Of("jobs"), lease = first });
        var waiting = _node.Http.PostAsJsonAsync("/v3/lock/lock", new { name = Of("jobs"), lease = second }, _names);
        await KeysAsync("jobs/1", "jobs/2");
        await CallAsync("lease/revoke", new { ID = second });
        await CallAsync("lock/unlock", new { key = Of("jobs/1") });
        var refused = await waiting.WaitAsync(_limit);
        Assert.Equal(HttpStatusCode.InternalServerError, refused.StatusCode);
        Assert.Contains("session is expired", await refused.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_election_is_won_in_turn_and_observed()
    {
        Assert.Contains(
            "election: no leader",
            await (
                await _node.Http.PostAsJsonAsync("/v3/election/leader", new { name = Of("e") })
            ).Content.ReadAsStringAsync(),
            StringComparison.Ordinal
        );
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/election/observe")
        {
            Content = JsonContent.Create(new { name = Of("e") }),
        };
        var observing = _node.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);

        var won = (
            await CallAsync(
                "election/campaign",
                new
                {
                    name = Of("e"),
                    lease = await LeaseAsync(1),
                    value = Of("me"),
                }
            )
        ).GetProperty("leader");
        using var observed = await observing.WaitAsync(_limit);
        using var lines = new StreamReader(await observed.Content.ReadAsStreamAsync());
        Assert.Equal("me", await NextAsync(lines));
        var next = CallAsync(
            "election/campaign",
            new
            {
                name = Of("e"),
                lease = await LeaseAsync(2),
                value = Of("other"),
            }
        );
        await KeysAsync("e/1", "e/2");
        await CallAsync("election/proclaim", new { leader = won, value = Of("still me") });
        Assert.Equal("still me", await NextAsync(lines));
        Assert.Equal(
            "still me",
            TextOf((await CallAsync("election/leader", new { name = Of("e") })).GetProperty("kv"), "value")
        );

        await CallAsync("election/resign", new { leader = won });
        await next.WaitAsync(_limit);
        Assert.Equal("other", await NextAsync(lines));
        var late = await _node.Http.PostAsJsonAsync(
            "/v3/election/proclaim",
            new { leader = won, value = Of("too late") }
        );
        Assert.Contains("election: not leader", await late.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Observer_holds_room_for_a_long_value_until_it_has_read_it(bool isLongAtFirst)
    {
        var (room, text) = (_node.Services.Budgets.Responses, new string('v', 1 << 20));
        await _node.PutAsync("e/1", isLongAtFirst ? text : "short");
        using var lines = await ObserveAsync();
        if (!isLongAtFirst)
        {
            Assert.Equal("short", await NextAsync(lines));
            await _node.PutAsync("e/1", text);
        }

        await Eventually.HoldsAsync("the value holds room", () => room.Used >= text.Length);

        Assert.Equal(text, await NextAsync(lines));
        await Eventually.HoldsAsync("the room is back", () => room.Used == 0);
    }

    [Fact]
    public async Task Observer_gets_all_values_in_order_once_there_is_room_again()
    {
        var (room, text) = (_node.Services.Budgets.Responses, new string('v', 100_000));
        await _node.PutAsync("e/1", "first");
        using var lines = await ObserveAsync();
        Assert.Equal("first", await NextAsync(lines));
        var others = room.Fill();

        await _node.PutAsync("e/1", "short");
        await _node.PutAsync("e/1", text);
        await _node.PutAsync("e/1", "last");

        Assert.Equal("short", await NextAsync(lines));
        others.Dispose();
        Assert.Equal((text, "last"), (await NextAsync(lines), await NextAsync(lines)));
    }

    private static string Of(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private static string TextOf(JsonElement json, string member) =>
        Encoding.UTF8.GetString(json.GetProperty(member).GetBytesFromBase64());

    private static async Task<string> NextAsync(StreamReader lines)
    {
        var line = await lines.ReadLineAsync().WaitAsync(_limit);
        return TextOf(JsonElement.Parse(line!).GetProperty("result").GetProperty("kv"), "value");
    }

    /// <summary>By HTTP/2, whose window keeps a long value in the node until it is read.</summary>
    private async Task<StreamReader> ObserveAsync()
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/election/observe")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = JsonContent.Create(new { name = Of("e") }),
        };
        var answer = await _node.Http2.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        return new StreamReader(await answer.Content.ReadAsStreamAsync());
    }

    private async Task<string> LeaseAsync(long id) =>
        (await CallAsync("lease/grant", new { ID = id, TTL = 60 })).GetProperty("ID").GetString()!;

    private async Task<JsonElement> CallAsync(string method, object request)
    {
        using var answer = await _node.Http.PostAsJsonAsync($"/v3/{method}", request, _names);
        var text = await answer.Content.ReadAsStringAsync();
        Assert.True(answer.IsSuccessStatusCode, text);
        return JsonElement.Parse(text);
    }

    private Task KeysAsync(params string[] expected) =>
        Eventually.HoldsAsync(string.Join(" and ", expected), async () => (await ListAsync()).SequenceEqual(expected));

    private async Task<string[]> ListAsync() =>
        (await CallAsync("kv/range", new { key = "AA==", range_end = "AA==" })).TryGetProperty("kvs", out var rows)
            ? [.. rows.EnumerateArray().Select(static row => TextOf(row, "key"))]
            : [];
}
