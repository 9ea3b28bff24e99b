using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Ageing;

/// <summary>
/// The clients of <c>chaos ageing</c>. Each day they use new names, and remove the day before or let it expire. So the
/// live data stays the same, and whatever grows is left behind by the cluster.
/// </summary>
/// <param name="node">A node that is never restarted.</param>
/// <param name="random">Fills the values.</param>
internal sealed class AgeingLoad(NodeProcess node, Random random) : IDisposable
{
    private const int RowsPerDay = 100;
    private const int RowBytes = 6 << 10;

    /// <summary>Tables without a leader have their own buffers, which must also fill early in a run.</summary>
    private const int CartBytes = 48 << 10;
    private const string Subscription = "/v1/subscriptions/worker";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);

    private readonly HttpConnection _connection = new(node.Http);
    private long _requests;

    /// <summary>The administrators' token.</summary>
    public string Token { get; set; } = "";

    public async Task PrepareAsync()
    {
        _ = await InsistAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        _ = await InsistAsync("PUT", "/v1/tables/orders", "{}");
        _ = await InsistAsync("PUT", Subscription, """{"table":"orders"}""");
    }

    public async Task RunDayAsync(int day)
    {
        _ = await InsistAsync("PUT", $"/v1/tables/day{day}", "{}");
        for (var row = 0; row < RowsPerDay; row++)
        {
            var value = RandomValue(RowBytes);
            _ = await InsistAsync(
                "PUT",
                $"/v1/tables/{(row % 2 == 0 ? "orders" : $"day{day}")}/rows/{day}-{row}",
                value
            );
            if (row % 5 == 0)
            {
                _ = await InsistAsync("PUT", $"/v1/tables/carts/rows/{day}-{row}", RandomValue(CartBytes));
                _ = await InsistAsync("DELETE", $"/v1/tables/carts/rows/{day - 1}-{row}");
                _ = await InsistAsync("PUT", $"/v1/kv/session/{day}-{row}?ttl=2s", value);
                _ = await InsistAsync("PUT", $"/v1/locks/job-{day}-{row}?owner=gone&ttl=2s");
            }
        }

        _ = await InsistAsync("PUT", $"/v1/tokens/guest-{day}", """{"role":"read","ttl":"1h"}""");
        _ = await InsistAsync("DELETE", $"/v1/tables/orders/rows?prefix={day - 1}-");
        _ = await InsistAsync("DELETE", $"/v1/tables/day{day - 1}");
        while (
            await InsistAsync("POST", $"{Subscription}/take?most=100") is var batch && EventsOf(batch) is [_, ..] ids
        )
        {
            var claim = batch.GetProperty("claim").GetRawText();
            _ = await InsistAsync("POST", $"{Subscription}/settle", $$"""{"claim":{{claim}},"done":[{{ids}}]}""");
        }

        static string EventsOf(JsonElement batch) =>
            string.Join(
                ',',
                batch.GetProperty("events").EnumerateArray().Select(e => e.GetProperty("id").GetRawText())
            );
    }

    /// <summary>Repeats a request until it succeeds, or until a delete finds nothing.</summary>
    /// <exception cref="HarnessException">It never did.</exception>
    public async Task<JsonElement> InsistAsync(string method, string target, string? body = null)
    {
        var (isDone, text) = (false, "");
        (string, string)[] headers =
        [
            ("Authorization", $"Bearer {Token}"),
            ("Content-Type", "application/json"),
            .. target.StartsWith("/v1/tables/orders/", StringComparison.Ordinal)
                ? [("Idempotency-Key", $"request-{++_requests}")]
                : Array.Empty<(string, string)>(),
        ];
        _ = await Until.IsAsync(
            _timeout,
            async () =>
            {
                try
                {
                    var answer = await _connection.SendAsync(method, target, body, headers);
                    text = answer.Text;
                    return isDone = answer.Status < 300 || (method, answer.Status) is ("DELETE", 404);
                }
                catch (Exception failed) when (failed is IOException or TimeoutException or NotSentException)
                {
                    text = $"{failed.Message}; {node.End}";
                    return false;
                }
            }
        );
        return isDone
            ? JsonElement.Parse(text.Length == 0 ? "{}" : text)
            : throw new HarnessException($"{node.Id} does not do {method} {target}: {text}");
    }

    /// <inheritdoc/>
    public void Dispose() => _connection.Dispose();

    private string RandomValue(int bytes)
    {
        var noise = new byte[bytes];
        random.NextBytes(noise);
        return $$"""{"v":"{{Convert.ToBase64String(noise)}}"}""";
    }
}
