using RaftCluster.Client;
using RaftCluster.Tests.Cli;

namespace RaftCluster.Tests.Integrations;

/// <summary>The client and <c>raftctl</c> name a beginner's mistakes.</summary>
public sealed class MistakeTests : NodeTests
{
    [Fact]
    public async Task Empty_prefix_is_rejected_and_DeleteAll_deletes()
    {
        await Client.Tables.EnsureSchemaAsync("t", new TableDefinition(), cancellation: Cancellation);
        var table = Client.Table("t");
        await table.PutAsync("a", "{}"u8.ToArray(), cancellation: Cancellation);
        await PutAsync("a", "v");

        ArgumentException[] errors =
        [
            await Assert.ThrowsAsync<ArgumentException>(() => Client.DeletePrefixAsync("", null, Cancellation)),
            await Assert.ThrowsAsync<ArgumentException>(() => table.DeletePrefixAsync("", null, Cancellation)),
            Assert.Throws<ArgumentException>(() => Operation.DeleteRange("t", new() { Prefix = "", End = "z" })),
        ];

        Assert.All(errors, error => Assert.Contains("DeleteAllAsync", error.Message, StringComparison.Ordinal));
        Assert.Equal((1L, 1L), await CountAsync());
        await Client.DeleteAllAsync(null, Cancellation);
        await table.DeleteAllAsync(null, Cancellation);
        Assert.Equal((0L, 0L), await CountAsync());

        async Task<(long, long)> CountAsync() =>
            (await Client.CountAsync(new(), null, Cancellation), await table.CountAsync(new(), null, Cancellation));
    }

    [Fact]
    public void Range_delete_rejects_a_limit_that_it_would_ignore() =>
        Assert.Throws<ArgumentException>(() => Operation.DeleteRange("t", new() { Prefix = "a/", Limit = 10 }));

    [Fact]
    public async Task Feed_names_only_a_table_that_does_not_exist()
    {
        await Client.Tables.DefineAsync("products", new TableDefinition(), cancellation: Cancellation);
        List<string> absent = [];

        foreach (var table in (string[])["products", "prodcts", "kv"])
        {
            var query = new FeedQuery
            {
                Table = table,
                From = 0,
                WithProgress = true,
                OnAbsentTable = absent.Add,
            };
            await Client.Follow(query).FirstAsync(Cancellation);
        }

        Assert.Equal(["prodcts"], absent);
    }

    [Fact]
    public async Task Https_for_a_plain_port_names_the_cause()
    {
        var secure = new Uri($"https://{Url.Authority}");
        using var client = new RaftClusterClient(ClientOptions with { ConnectTimeout = Hour });

        var failed = await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.GetHealthAsync(secure, Hour, Cancellation)
        );

        Assert.Contains("speaks no TLS", failed.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("watch products", "--table products")]
    [InlineData("row list t --order-by name", "'--sort'")]
    [InlineData("token create app --role read", "requires no token")]
    [InlineData("row patch t k {}", "patched")]
    public async Task Raftctl_says_the_fitting_word(string command, string expected)
    {
        await Client.Tables.DefineAsync("t", new TableDefinition(), cancellation: Cancellation);
        await Client.Table("t").PutAsync("k", "{}"u8.ToArray(), cancellation: Cancellation);
        var prompt = new Prompt { Endpoints = Url.ToString(), IsInteractive = true };

        await prompt.RunAsync(command.Split(' '));

        Assert.Contains(expected, prompt.Out + prompt.Error, StringComparison.Ordinal);
    }
}
