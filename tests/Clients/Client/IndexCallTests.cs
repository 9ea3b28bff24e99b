using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>What indexes and scans do when a node is slow or lost.</summary>
public sealed class IndexCallTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task Wait_reports_progress_and_outlasts_a_lost_node()
    {
        using var client = _script.Json(200, Index("building", 5)).Refuse().Json(200, Index("ready", 9)).Client(_time);
        var seen = new List<long>();

        await client.Table("t").Indexes.WaitUntilReadyAsync("i", index => seen.Add(index.Rows), Cancellation);

        Assert.Equal([5L, 9L], seen);
    }

    [Theory]
    [InlineData("ready", "a", false, "GET")]
    [InlineData("building", "a", false, "GET GET")]
    [InlineData("failed", "a", false, "GET PUT")]
    [InlineData("ready", "b", false, "GET PUT")]
    [InlineData("ready", "a", true, "GET PUT")]
    public async Task Ensure_only_reads_an_index_that_fits(string state, string column, bool isUnique, string verbs)
    {
        using var client = _script.Json(200, Index(state, 5)).Json(200, Index("ready", 9)).Client(_time);

        await client.Table("t").Indexes.EnsureAsync("i", new(column) { Unique = isUnique }, Cancellation);

        Assert.Equal(verbs, string.Join(' ', _script.Requests.Select(asked => asked.Method)));
    }

    [Fact]
    public async Task Unique_violation_settles_an_attempt_that_was_lost()
    {
        using var client = _script.Break().Problem(409, "unique-violation", "not-applied", false).Client(_time);

        var taken = await Assert.ThrowsAsync<UniqueViolationException>(() =>
            client.Table("t").PutAsync("a", "{}"u8.ToArray(), cancellation: Cancellation)
        );

        Assert.Equal(Outcome.NotApplied, taken.Outcome);
    }

    [Fact]
    public async Task Slow_scan_keeps_its_node_and_is_named_as_the_cause()
    {
        var slow = TimeSpan.FromSeconds(10);
        using var client = _script.FallSilent(_time, slow).Client(_time);
        var query = new RangeQuery { Where = [Filter.Equal("name", "Ada")] };

        var late = await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.Table("t").CountAsync(query, cancellation: Cancellation)
        );

        Assert.StartsWith("The filters gave no result in time", late.Message, StringComparison.Ordinal);
        // A node gets at most 5 s for its leader, and would get less if the attempt had only half of the timeout.
        Assert.Equal(WireNames.Of(slow / 2), Assert.Single(_script.Requests).Header("Raft-Wait"));
    }

    [Fact]
    public void Time_without_a_zone_and_a_range_by_an_index_are_rejected()
    {
        Assert.Throws<ArgumentException>(() => Filter.Time("at", Comparison.Less, new DateTime(2030, 1, 31)));
        Assert.Throws<ArgumentException>(() => Operation.DeleteRange("t", new RangeQuery { Index = "i" }));
    }

    private static string Index(string state, int rows) =>
        $$"""{"name":"i","columns":["a"],"unique":false,"state":"{{state}}","rows":{{rows}},"bytes":70}""";
}
