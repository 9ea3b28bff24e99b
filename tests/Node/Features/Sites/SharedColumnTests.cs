using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A change of a shared table's columns alters no value silently.</summary>
public sealed class SharedColumnTests
{
    private const string Sum = """{"name":"n","type":"number","merge":"sum"}""";
    private const string Number = """{"name":"c","type":"number","default":0}""";
    private const string NumberAsSum = """{"name":"c","type":"number","default":0,"merge":"sum"}""";
    private const string Defaulted = """{"name":"c","type":"string","nullable":true,"default":"x"}""";
    private const string Time = """{"name":"c","type":"string","format":"date-time","nullable":true}""";

    [Fact]
    public async Task Column_becomes_no_sum_past_a_concurrent_long_number()
    {
        await using var eu = await StartAsync("eu");
        await WriteLongNumberLateAsync(eu);

        var rejected = await eu.SendAsync("PUT", $"{Table}?wait=60s", Shared(Sum));

        Assert.Equal((409, "table-conflict"), (rejected.Status, rejected.Code));
        await eu.SetAsync("k", """{"n":1}""");
        await eu.WriteAsync("PUT", Table, Shared(Sum), $"If-Match: {(await eu.GetAsync(Table))["ETag"]}");
    }

    [Fact]
    public async Task Restored_sum_warns_while_a_site_has_never_responded()
    {
        const string Warning = "if c existed before and was not a sum, an old value with more than 1,000 digits";
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{Number}"));
        await eu.RedefineAsync(Table, Shared(Sum));

        var response = await eu.SendAsync("PUT", $"{Table}?wait=60s", Shared($"{Sum},{NumberAsSum}"));
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        eu.Logged.Clear();
        var addedAlone = await eu.SendAsync("PUT", $"{Table}/columns/c?wait=60s", NumberAsSum, "Idempotency-Key: a");
        var replayed = await eu.SendAsync("PUT", $"{Table}/columns/c?wait=60s", NumberAsSum, "Idempotency-Key: a");

        Assert.Contains(Warning, response.Text, StringComparison.Ordinal);
        var unnamed = Warning.Replace("f c", "f this column", StringComparison.Ordinal);
        Assert.Contains(unnamed, addedAlone["Warning"], StringComparison.Ordinal);
        Assert.Contains(unnamed, replayed["Warning"], StringComparison.Ordinal);
        Assert.Single(eu.Logged.Lines, line => line.Contains(unnamed, StringComparison.Ordinal));
    }

    [Fact]
    public async Task New_sum_does_not_wait_for_the_row_check_of_another_table()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Shared(Sum));
        await eu.SetAsync("k", """{"n":1}""");
        var checks = eu.Services.Definitions.RowChecks;
        Assert.True(await checks.EnterAsync("other", cost: 1, TestContext.Current.CancellationToken));

        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{NumberAsSum}"));

        Assert.Equal("""{"n":1,"c":0}""", (await eu.GetAsync($"{Table}/rows/k")).Text);
    }

    [Fact]
    public async Task Column_is_restored_with_its_default_and_not_as_a_time()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{Defaulted}"));
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await eu.SetAsync("k", """{"n":1}""");

        var asTime = await eu.SendAsync("PUT", Table, Shared($"{Sum},{Time}"));
        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{Defaulted}"));

        Assert.Equal((409, "table-conflict"), (asTime.Status, asTime.Code));
        Assert.Equal("""{"n":1,"c":"x"}""", (await eu.GetAsync($"{Table}/rows/k")).Text);
    }

    [Fact]
    public async Task Dropped_column_returns_as_a_sum_only_if_its_numbers_fit()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{Number}"));
        await eu.SetAsync("long", $$"""{"n":1,"c":{{new string('9', 1001)}}}""");
        await eu.SetAsync("short", """{"n":1,"c":7}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");

        var rejected = await eu.SendAsync("PUT", $"{Table}?wait=60s", Shared($"{Sum},{NumberAsSum}"));
        await eu.WriteAsync("DELETE", $"{Table}/rows/long");
        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{NumberAsSum}"));

        Assert.Equal((409, "table-conflict"), (rejected.Status, rejected.Code));
        Assert.Equal("""{"n":1,"c":7}""", (await eu.GetAsync($"{Table}/rows/short")).Text);
    }

    [Fact]
    public async Task Large_table_rejects_a_restored_sum_too()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Shared($"{Sum},{Number}"));
        await eu.SetAsync("long", $$"""{"n":1,"c":{{new string('9', 1001)}}}""");
        foreach (var keys in Enumerable.Range(0, 10_000).Chunk(1000))
        {
            var puts = keys.Select(static key =>
                $$$"""{"op":"put","table":"t","key":"{{{key}}}","value":{"n":1,"c":7}}"""
            );
            await eu.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        }

        await eu.WriteAsync("DELETE", $"{Table}/columns/c");

        var response = await eu.SendAsync("PUT", $"{Table}?wait=60s", Shared($"{Sum},{NumberAsSum}"));

        Assert.Equal(409, response.Status);
        Assert.Contains("1,000 digits", response.Text, StringComparison.Ordinal);
    }

    private static async Task WriteLongNumberLateAsync(TestNode eu)
    {
        await eu.WriteAsync("PUT", Table, """{"columns":[{"name":"n","type":"number"}]}""");
        var isDefinition = false;
        eu.Consensus.Proposing = entry => isDefinition |= entry.Span.IndexOf("\"columns\""u8) >= 0;
        eu.Consensus.BeforeProposal = async () =>
        {
            if (isDefinition)
            {
                // This write was already on its way to the log when the rows were checked.
                eu.Consensus.BeforeProposal = null;
                await ProposeAsync(
                    eu,
                    new Operation.Put("t", "k"u8.ToArray(), """{"n":1e2000}"""u8.ToArray(), SystemTables.ContentType)
                );
            }
        };
    }

    private static string Shared(string columns) =>
        $$"""{"sites":["eu","us"],"conflicts":"merge","columns":[{{columns}}]}""";
}
